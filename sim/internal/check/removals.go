package check

import (
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/record"
	"github.com/balsa-raft/balsa/snapshot"
)

// Hosts that remove the group, and join it again. The log is gone then, and the member must go on to vote as if it
// were not. So what it had counts for what is committed, and Leader Completeness shows whether it keeps that promise.

// Removes records that a member's host is about to remove the group.
func Removes(m *cluster.Member) {
	c, d := CheckerOf(m.W), &m.Disk
	if d.Removing {
		return // a process has died in the middle of it, or before it had joined the group again
	}
	has, err := imageOf(m)
	with := d.Durable.Clone()
	Add(&with, c, d.Saving)
	switch {
	case err != nil:
		c.W.Fail("Recovery", "what n%d has on disk before it removes the group cannot be read: %v", m.ID, err)
		return
	case has.Equal(&d.Durable):
	case len(d.Saving) > 0 && has.Equal(&with):
		c.Saved(m, d.Saving)
	default:
		c.W.Fail("Recovery", "n%d is to remove the group, and has %v on disk; durable was %v, under way %s",
			m.ID, &has, &d.Durable, record.DescribeSaves(d.Saving))
		return
	}
	d.Saving, d.Kept.Stale = nil, true
	newest := c.SnapshotOf(m)
	resume(&d.Durable, c, newest)
	d.Former = append(d.Former, cluster.Folder{Snapshot: newest, Log: d.Durable.Clone()})
	d.Removing, d.Promised = true, d.Durable.HardState
}

// Removed records that the host has removed the group.
func Removed(m *cluster.Member) {
	c, d := CheckerOf(m.W), &m.Disk
	d.Durable = cluster.Image{HardState: d.Promised, First: 1}
	c.forgetFilled(m)
}

// forgetFilled allows a leader to send a member another snapshot.
func (c *Checker) forgetFilled(m *cluster.Member) {
	for b := range c.filled {
		if b.member == m.ID {
			delete(c.filled, b)
		}
	}
}

// rejoins records that the host has joined the group again, if it had removed it. From now on nothing of what was
// removed may come back.
func (c *Checker) rejoins(m *cluster.Member) {
	if d := &m.Disk; d.Removing {
		d.Removing, d.Kept.Stale, d.Kept.Newest = false, true, snapshot.Meta{}
		c.W.ReachIf(record.LacksFormerLog, c.LacksFormer(m))
	}
}

// LacksFormer reports whether a member has less than it had before a removal of the group, or before corruption.
func (c *Checker) LacksFormer(m *cluster.Member) bool {
	_, lacks := c.lacksFormer(m)
	return lacks
}

// lacksFormer returns the first directory of which that is true.
func (c *Checker) lacksFormer(m *cluster.Member) (f cluster.Folder, lacks bool) {
	if len(m.Disk.Former) == m.Disk.Outgrown {
		return f, false
	}
	term, last := c.endOf(cluster.Folder{Snapshot: c.SnapshotOf(m), Log: m.Disk.Durable})
	for _, f := range m.Disk.Former[m.Disk.Outgrown:] {
		if t, i := c.endOf(f); t > term || t == term && i > last {
			return f, true
		}
	}
	return f, false
}

// endOf returns the last entry in a directory.
func (c *Checker) endOf(f cluster.Folder) (raft.Term, raft.Index) {
	last := max(f.Log.Last(), f.Snapshot.Index)
	if entryIn(f, c, last).Term == 0 { // the snapshot replaces the log
		last = f.Snapshot.Index
	}
	return entryIn(f, c, last).Term, last
}
