package sim

import (
	"fmt"

	"github.com/balsa-raft/balsa/balsatest"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/fault"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// embeddedDisk is a state machine's disk, with the state that the checks track for it.
//
// Package fault fills it up and corrupts it. With a full disk, whichever method was called must return an error that
// wraps the disk's syscall.ENOSPC. With a corrupt disk, the state machine must return an error when it reads data that
// it did not write, or resume from an earlier index up to which everything is intact.
type embeddedDisk[C, R any] struct {
	balsatest.Disk[C, R]
	// maxIndex is the last entry that may be on it. It never decreases: entries that a state machine truncates after
	// one crash can be back after the next.
	maxIndex raft.Index
	synced   raft.Index // the last entry that must be on it
	corrupt  bool       // corruption was injected
	reported bool       // a state machine has returned an error since the corruption
	fresh    bool       // it replaced a corrupt disk, and nothing has been synced to it yet

	failed func() bool // the result of FailAt, set during a call that may fail: see diskerror.go
}

// diskOf returns the disk of a member's state machine, or nil if it has none or was never started.
func (t *trial[C, R]) diskOf(m *cluster.Member) *embeddedDisk[C, R] {
	d, _ := m.Disk.Embedded.(*embeddedDisk[C, R])
	return d
}

// diskFor returns the disk on which a member's state machine starts. If the state machine has reported corruption, the
// disk is wiped first, as an operator would do.
func (t *trial[C, R]) diskFor(m *cluster.Member) *embeddedDisk[C, R] {
	d := t.diskOf(m)
	if d != nil && d.reported {
		m.Logf("has its state machine's corrupt disk wiped")
	}
	if d == nil || d.reported {
		d = &embeddedDisk[C, R]{Disk: t.Disk(), fresh: d != nil}
		m.Disk.Embedded = d
	}
	return d
}

// tolerates reports whether the state machine may return this error. ENOSPC is allowed if its disk is full, or was full
// when the state machine could have hit that. Any error is allowed if its disk is corrupt or has failed.
func (v *visitor[C, R]) tolerates(err error) bool {
	switch {
	case v.disk == nil || v.m == nil:
		return false
	case v.disk.hasFailed():
	case v.disk.corrupt:
		v.disk.reported = true
		v.w.Report.NoticedRot++
	case v.disk.Room != nil && fault.LacksSpace(v.m, err):
		v.w.Report.LackedSpace++
	default:
		return false
	}
	v.m.Logf("its state machine: %v", err)
	v.errored, v.applying = true, nil
	return true
}

// Limit implements cluster.Embedder.
func (t *trial[C, R]) Limit(m *cluster.Member, bytes int64) bool {
	d := t.diskOf(m)
	if d == nil || d.Room == nil {
		return false
	}
	d.Room(bytes)
	return true
}

// DiskFaults implements cluster.Embedder.
func (t *trial[C, R]) DiskFaults() (f Faults) {
	if t.reference.disk != nil && t.reference.disk.Room != nil {
		f |= FaultFull
	}
	if t.FindsRot {
		f |= FaultRot
	}
	return f
}

// Rot implements cluster.Embedder.
func (t *trial[C, R]) Rot(m *cluster.Member) (what string) {
	d := t.diskOf(m)
	if d == nil || !t.FindsRot || d.reported {
		return ""
	}
	if what = d.Rot(t.w.Rand); what != "" {
		d.corrupt = true
	}
	return what
}

// IsCorrupt implements cluster.Embedder.
func (t *trial[C, R]) IsCorrupt(m *cluster.Member) bool {
	d := t.diskOf(m)
	return d != nil && d.reported
}

// Replace implements cluster.Embedder. A state machine that has not yet detected the corruption is reopened on its
// disk, outside the cluster. It applies all later commands, and must give the same replies as the others.
func (t *trial[C, R]) Replace(m *cluster.Member) {
	d := t.diskOf(m)
	if d == nil || !d.corrupt {
		return
	}
	if m.Up {
		m.Die(cluster.Death{})
	}
	if !d.reported {
		name := record.Mention(fmt.Sprintf("n%d's state machine, on a corrupt disk,", m.ID))
		v := &visitor[C, R]{trial: t, m: m, name: name, disk: d}
		v.Open()
		if _, _, err := v.Applied(); err == nil && len(t.order) > 0 {
			v.applyAll(t.log(v.lastApplied, t.order[len(t.order)-1]))
		}
		v.Die()
	}
	m.Disk.Embedded = &embeddedDisk[C, R]{Disk: t.Disk(), fresh: true}
}

// HadRot implements cluster.Embedder.
func (t *trial[C, R]) HadRot(m *cluster.Member) bool {
	d := t.diskOf(m)
	return d != nil && (d.corrupt || d.fresh)
}

// SoleKeepers implements cluster.Embedder.
func (t *trial[C, R]) SoleKeepers() bool { return t.reference.HasKeepsAlone() }
