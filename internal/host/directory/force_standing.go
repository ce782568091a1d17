package directory

import (
	"cmp"
	"errors"
	"slices"

	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// standing is what a directory shows of writes that its log may lack.
type standing struct {
	provenance datadir.Provenance
	earlier    datadir.Forced // of an earlier force, or attempt
	restore    datadir.Origin // see datadir.Facts.Restore
	// isIntact means that nothing marks the directory as reverted, fenced, diverged or left behind.
	isIntact bool
}

func standingIn(fsys vfs.FS, dir string) (standing, error) {
	state, err := datadir.Inspect(fsys, dir)
	if state.Kind == datadir.Unreadable {
		return standing{}, state.Err
	}
	if errors.Is(state.RecordErr, datadir.ErrCorrupt) {
		return standing{}, err
	}
	s := standing{provenance: state.LastStart.Provenance, earlier: state.Force, restore: state.UnarchivedRestore()}
	// After a force whose history has never started, the log has a sole voter, and no longer shows what it may lack.
	//mutant:true 2 second-force-forgets-the-loss
	s.isIntact = state.Kind == datadir.Usable && !s.earlier.MayLackWrites()
	return s, cmp.Or(err, state.RecordErr)
}

// hasEveryWrite reports whether the old cluster cannot have committed anything that the log lacks.
func (f DataDir) hasEveryWrite(s standing) bool {
	//mutant:true 1 fenced-member-has-every-write
	//mutant:true 3 forgotten-flag-splits-three-members
	return s.isIntact && s.provenance == datadir.IsOriginal && f.isInEveryQuorum()
}

// mayForceAgain reports whether a repeated request is both safe and of use. A sole voter has a quorum. It gains only if
// it loses a learner that is not a replica.
func (f DataDir) mayForceAgain(s standing) bool {
	isPartner := func(m raft.Member) bool {
		isReplica := m.Target != raft.Voter && m.Suffrage != raft.Voter && m.Data == health.ReplicaLabel
		return m.ID != f.Member && !isReplica
	}
	hasPartner := func(g GroupData) bool { return slices.ContainsFunc(g.Configuration.Members, isPartner) }
	return slices.ContainsFunc(f.Groups, hasPartner) && f.hasEveryWrite(s)
}

// isInEveryQuorum reports whether the other members can neither commit nor elect without this one, as with two voters.
// Either half of a joint configuration could: the old one if the change is not committed, and the new one after it.
func (f DataDir) isInEveryQuorum() bool {
	for _, g := range f.Groups {
		c := g.Configuration
		self, _ := c.Member(f.Member)
		oldVoters := 0
		for _, m := range c.Members {
			if m.Old == raft.Voter {
				oldVoters++
			}
		}
		isNeededNow := self.Suffrage == raft.Voter && len(c.Voters()) <= 2
		wasNeeded := !c.Joint() || self.Old == raft.Voter && oldVoters <= 2
		if !isNeededNow || !wasNeeded {
			return false
		}
	}
	return true
}

// recordForced records that a server must start a new history, and whether the old leases can stay.
func (f DataDir) recordForced(fsys vfs.FS, dir string) error {
	s, err := standingIn(fsys, dir) // again, because the caller's check may have recorded a doubt
	if err != nil {
		return err
	}
	forced := datadir.Forced{From: f.ClusterID, HasEveryWrite: f.hasEveryWrite(s)}
	if s.earlier.Into(f.ClusterID) {
		forced.From = s.earlier.From
	}
	return forced.Write(fsys, dir)
}
