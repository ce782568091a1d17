package starter

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

var errSecondCluster = errors.New("the peer may be from another bootstrap")

// askForRepair finds out whether a missing WAL could be repaired now. If it is not known where the log ended, this
// member cannot vote until a leader has reported that position. A majority that started such a repair would never elect
// one.
func (s *starter) askForRepair(ctx context.Context) response {
	members, endKnown := s.readSummary()
	own := s.step.State.Record().WithMembers(members)
	peers := otherAddresses(members, own.Member)
	ask := func(ctx context.Context, peer string) (peerquery.Lookup, error) {
		other, self, err := s.findPeerAndSelf(ctx, peer)
		switch {
		case err != nil || self.Cluster != own.Cluster:
		case lineage.Compare(own, peerquery.RecordOf(other, own.Member, self)).Is(lineage.OtherBootstrap):
			err = errSecondCluster // the unmounted WAL may be the first cluster's only one
		case !endKnown:
			var state peerquery.ReplacementState
			state, err = askReplaceState(s.peerAt(ctx, peer), s.step.State.Identity)
			if err != nil || state == peerquery.NoLeader {
				self.Version = 0
			}
		}
		return self, err
	}
	noWAL := fmt.Errorf("%s has no WAL segments, and the running members cannot repair it; nothing was changed",
		filepath.Join(s.step.State.Dir, datadir.WALDir))
	cause := noWAL
	for _, a := range askAll(ctx, slices.Concat(s.seek(ctx), peers, s.callers()), s.askTimeout(), ask) {
		switch {
		case errors.Is(a.Err, errSecondCluster):
			cause = fmt.Errorf("%w: %w", condition.ErrNoWALSource, noWAL)
		case a.Value.Cluster == own.Cluster && a.Value.Version > 0:
			return response{peers: startup.Known}
		case s.compareCluster(a.Value.Cluster).Is(lineage.Fenced):
			return response{peers: startup.Successor, cluster: a.Value.Cluster}
		}
	}
	if len(peers) == 0 {
		return response{peers: startup.None}
	}
	return response{peers: startup.Silent, cause: cause}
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
