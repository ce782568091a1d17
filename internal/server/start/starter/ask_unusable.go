package starter

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// askForReplacement checks whether this server is the member that owns its data directory. also are further addresses
// to ask at.
func (s *starter) askForReplacement(ctx context.Context, also []string) response {
	own := s.own()
	if len(s.PeerURLs) == 0 && own.Member != 0 {
		return response{peers: startup.Known}
	}
	v := survey.Judge(own, s.describeAt(ctx, slices.Concat(s.seek(ctx), s.callers(), also)))
	switch {
	case v.Peers == startup.Successor, v.Peers == startup.None && len(s.JoinEndpoints) == 0:
		return response{peers: v.Peers, cluster: v.By.Cluster}
	case v.Reason == survey.Predecessor:
		return negative(startup.Silent, "no other member of its cluster responds, and %s is in the cluster that this "+
			"one has replaced. %w", v.By.Address, s.salvageSuccessor())
	case v.Reason == survey.Unrelated:
		return unlisted("no other member of its cluster responds, and %s is in cluster %x", v.By.Address, v.By.Cluster)
	case v.Reason == survey.NotListed:
		return unlisted("%s does not list this member", v.By.Address)
	case v.Peers == startup.Unlisted:
		return s.listedElsewhere()
	case v.Peers != startup.Known:
		return negative(startup.Silent, "no other member of its cluster responds")
	// The listed URL is updated late, and a host name never becomes an IP address. If this server waited instead, it
	// would evict its successor at that one's next reboot.
	case own.Dir == datadir.Superseded && s.isConnectedElsewhere(ctx, v.By.Address):
		return s.listedElsewhere()
	}
	return response{
		peers: startup.Known, cluster: v.By.Cluster, member: uint64(v.Listed.Member), responded: []string{v.By.Address},
	}
}

// listedElsewhere is the response for a directory whose member is at another address than this server.
func (s *starter) listedElsewhere() response {
	id := uint64(s.step.State.Member)
	if s.step.State.Kind == datadir.Superseded {
		return negative(startup.Unlisted, "%s is superseded: member %x has a newer data directory, and is not at the "+
			"peer URL of this server, %s. If a server with the same --name has replaced this one, leave this one "+
			"stopped", s.Dir, id, s.firstURL())
	}
	return negative(startup.Unlisted, "%s is an outdated copy of the data directory of member %x, but the cluster "+
		"does not list that member at the peer URL of this server, %s at %s. It was not replaced", s.Dir, id,
		s.Name, s.firstURL())
}

// askAsDuplicate finds the original cluster of a directory that has bootstrapped a second one. The settings may name
// none of its members, but they keep dialing this server.
func (s *starter) askAsDuplicate(ctx context.Context) response {
	s.original = nil
	//mutant:false 2 unknown-peer-takes-over-a-young-cluster
	if state := s.step.State; cmp.Or(state.Err, state.RecordErr) != nil || state.Facts.HasUnverifiedWitness {
		return response{peers: startup.Silent}
	}
	own, callers := s.own(), s.callersWith(func(survey.Caller) bool { return true })
	taken := s.describeAt(ctx, slices.Concat(s.seek(ctx), callers))
	v := survey.Judge(own, taken)
	if v.Peers == startup.OtherCluster {
		return negative(v.Peers, "the second cluster is still running at %s, which the original one has not reached "+
			"yet", v.By.Address)
	}
	for _, r := range taken.Replies {
		if own.IsOriginal(r) {
			s.original = append(s.original, r.Address)
		}
	}
	return response{peers: v.Peers}
}

// askForRepair finds out whether a missing WAL could be repaired now.
func (s *starter) askForRepair(ctx context.Context) response {
	own := s.own()
	members, knowsEnd := s.readSummary()
	own.Record, own.KnowsLogEnd = own.WithMembers(members), knowsEnd
	peers := slices.Concat(s.seek(ctx), otherAddresses(members, own.Member), s.callers())
	v := survey.Judge(own, s.survey(ctx, survey.Config{}, own, peers))
	if v.Peers != startup.Silent {
		return response{peers: v.Peers, cluster: v.By.Cluster}
	}
	cause := fmt.Errorf("%s has no WAL segments, and the running members cannot repair it; nothing was changed",
		filepath.Join(s.step.State.Dir, datadir.WALDir))
	if v.Reason == survey.SecondBootstrap {
		cause = fmt.Errorf("%w: %w", condition.ErrNoWALSource, cause)
	}
	return response{peers: v.Peers, cause: cause}
}

// readSummary returns the members according to the WAL's summary, and whether that is complete.
func (s *starter) readSummary() (c raft.Configuration, complete bool) {
	const group = 1 // of balsa.Open
	log, err := wal.Salvage(vfs.OS(), filepath.Join(s.step.State.Dir, datadir.WALDir), wal.Options{
		ID: s.step.State.Incarnation, Summary: filepath.Join(s.step.State.Dir, datadir.SummaryName),
	})
	if err != nil {
		return c, false
	}
	c, _ = raft.DecodeConfiguration(log.Group(group).Members.Data) // without one there are none
	return c, log.Complete
}
