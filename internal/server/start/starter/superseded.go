package starter

import (
	"context"
	"errors"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/resume"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/vfs"
)

// askAsSuperseded is askForReplacement, and also compares the logs. The directory may be the original, and its peers
// older copies, which have another directory or key for it too.
func (s *starter) askAsSuperseded(ctx context.Context) response {
	own, err := s.readLog()
	members := otherAddresses(own.Members(), own.Member)
	lookup := s.askForReplacement(ctx, members)
	switch {
	case lookup.peers != startup.Known:
		return lookup
	case errors.Is(err, vfs.ErrLocked):
		return negative(startup.NoQuorum, "its log cannot be compared with theirs yet: %v", err)
	case err != nil: // as for any other directory with a corrupt log
		return lookup
	}
	addresses := slices.Compact(slices.Sorted(slices.Values(slices.Concat(members, s.seek(ctx), lookup.responded))))
	var others []resume.Report
	ask := func(address string) (resume.Report, error) { return s.askForReport(ctx, address) }
	for _, r := range peerquery.AskAll(addresses, ask) {
		if r.Err == nil && r.Value.ClusterID == own.ClusterID && r.Value.Member != own.Member {
			others = append(others, r.Value)
		}
	}
	switch resume.JudgeSuperseded(own, others) {
	case resume.Serving:
		return lookup
	case resume.LostWrite:
		return negative(startup.Forked, "%w: %s has committed entries that the cluster has continued without",
			datadir.ErrLostWrite, s.Dir)
	}
	return negative(startup.NoQuorum, "no other member has reported a leader, and a log with all that this directory "+
		"has committed")
}
