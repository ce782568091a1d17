package check

import (
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
)

// A host may remove the group and rejoin it. The log is then gone, but the member must keep voting as if it still had
// it. So the deleted log counts toward commitment, and Leader Completeness shows whether the member keeps that promise.

// Removes records that a member's host is about to remove the group.
func Removes(m *cluster.Member) {
	c, d := CheckerOf(m.W), &m.Disk
	if d.Removing {
		return // an earlier process died during the removal, or before it rejoined the group
	}
	has, err := imageOf(m)
	with := d.Durable.Clone()
	Add(&with, c, d.Saving)
	switch {
	case err != nil:
		c.W.Fail("Recovery", "n%d's disk cannot be read before it removes the group: %v", m.ID, err)
		return
	case has.Equal(&d.Durable):
	case len(d.Saving) > 0 && has.Equal(&with):
		c.Saved(m, d.Saving)
	default:
		c.W.Fail("Recovery", "n%d is about to remove the group with %v on disk; durable: %v; in flight: %s",
			m.ID, &has, &d.Durable, record.DescribeSaves(d.Saving))
		return
	}
	d.Saving, d.Kept.Stale = nil, true
	newest := c.SnapshotOf(m)
	recoverImage(&d.Durable, c, newest)
	d.Lost = append(d.Lost, cluster.DirContent{Snapshot: newest, Log: d.Durable.Clone()})
	d.Removing, d.Promised = true, d.Durable.HardState
}

// Removed records that the host has removed the group.
func Removed(m *cluster.Member) {
	c, d := CheckerOf(m.W), &m.Disk
	d.Durable = cluster.Image{HardState: d.Promised, First: 1}
	c.forgetInstalled(m)
}

// Reverted records that a member has an old copy of its disk.
func Reverted(m *cluster.Member) { CheckerOf(m.W).forgetInstalled(m) }

// forgetInstalled allows a leader to send a member another snapshot.
func (c *Checker) forgetInstalled(m *cluster.Member) {
	for b := range c.installed {
		if b.member == m.ID {
			delete(c.installed, b)
		}
	}
}

// recordRejoin records that the host has rejoined the group, if it had removed it. From now on, no removed data may
// reappear.
func (c *Checker) recordRejoin(m *cluster.Member) {
	if d := &m.Disk; d.Removing {
		d.Removing, d.Kept.Stale, d.Kept.Newest = false, true, snapshot.Meta{}
		c.W.ReachIf(record.BehindLostLog, c.IsBehindLostLog(m))
	}
}

// IsBehindLostLog reports whether a member's log is behind one that it lost to a group removal or to corruption.
func (c *Checker) IsBehindLostLog(m *cluster.Member) bool {
	_, lacks := c.lostLog(m)
	return lacks
}

// lostLog returns the first lost log that the member's current log is behind.
func (c *Checker) lostLog(m *cluster.Member) (f cluster.DirContent, behind bool) {
	if len(m.Disk.Lost) == m.Disk.Outgrown {
		return f, false
	}
	term, last := c.endOf(cluster.DirContent{Snapshot: c.SnapshotOf(m), Log: m.Disk.Durable})
	for _, f := range m.Disk.Lost[m.Disk.Outgrown:] {
		if t, i := c.endOf(f); t > term || t == term && i > last {
			return f, true
		}
	}
	return f, false
}

// endOf returns the term and index of the last entry in a data directory.
func (c *Checker) endOf(f cluster.DirContent) (raft.Term, raft.Index) {
	last := max(f.Log.Last(), f.Snapshot.Index)
	if entryIn(f, c, last).Term == 0 { // the snapshot replaces the log
		last = f.Snapshot.Index
	}
	return entryIn(f, c, last).Term, last
}
