package sim

import (
	"fmt"

	"github.com/balsa-raft/balsa/balsatest"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/fault"
	"github.com/balsa-raft/balsa/sim/record"
)

// embeddedDisk is the disk of a state machine, with what is known of it.
//
// Package fault has it fill up and corrupts it. With a full disk, the state machine must return an error that wraps the
// disk's (syscall.ENOSPC) from whatever was called. With a corrupt disk, it must return an error when it reads
// what it has not written, or go on from an earlier index up to which everything is intact.
type embeddedDisk[C, R any] struct {
	balsatest.Disk[C, R]
	given  raft.Index // the last entry that may be on it
	synced raft.Index // the last entry that must be on it
	rotten bool       // some of it is corrupt
	said   bool       // a state machine has returned an error since
	fresh  bool       // it replaced a corrupt one, and nothing was synced on it yet

	failed func() bool // of FailAt, during a call in which it may fail: see diskerror.go
}

// diskOf returns the disk of a member's state machine; nil if the state machine keeps nothing, or was never started.
func (t *trial[C, R]) diskOf(m *cluster.Member) *embeddedDisk[C, R] {
	d, _ := m.Disk.Embedded.(*embeddedDisk[C, R])
	return d
}

// diskFor returns the disk on which a member's state machine starts. If a state machine has reported corruption, its
// operator has emptied the disk.
func (t *trial[C, R]) diskFor(m *cluster.Member) *embeddedDisk[C, R] {
	d := t.diskOf(m)
	if d != nil && d.said {
		m.Tell("has its state machine's corrupt disk wiped")
	}
	if d == nil || d.said {
		d = &embeddedDisk[C, R]{Disk: t.Disk(), fresh: d != nil}
		m.Disk.Embedded = d
	}
	return d
}

// excuses reports whether the state machine may return this error. It may say that there is no space if its disk is
// full, or was when the state machine can have met that. It may return any error if its disk is corrupt, or has failed.
func (v *visitor[C, R]) excuses(err error) bool {
	switch {
	case v.disk == nil || v.m == nil:
		return false
	case v.disk.hasFailed():
	case v.disk.rotten:
		v.disk.said = true
		v.w.Report.NoticedRot++
	case v.disk.Room != nil && fault.LacksRoom(v.m, err):
		v.w.Report.LackedRoom++
	default:
		return false
	}
	v.m.Tell("its state machine: %v", err)
	v.spoiled, v.doing = true, nil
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
	if t.judge.disk != nil && t.judge.disk.Room != nil {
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
	if d == nil || !t.FindsRot || d.said {
		return ""
	}
	if what = d.Rot(t.w.Rand); what != "" {
		d.rotten = true
	}
	return what
}

// IsDamaged implements cluster.Embedder.
func (t *trial[C, R]) IsDamaged(m *cluster.Member) bool {
	d := t.diskOf(m)
	return d != nil && d.said
}

// Replace implements cluster.Embedder. A state machine that has not noticed the corruption until now is started once
// more on what it has, apart from the cluster. It applies all later commands, and must reply to them as the others did.
func (t *trial[C, R]) Replace(m *cluster.Member) {
	d := t.diskOf(m)
	if d == nil || !d.rotten {
		return
	}
	if m.Up {
		m.Die(cluster.Death{})
	}
	if !d.said {
		name := record.Mention(fmt.Sprintf("n%d's state machine, on a corrupt disk,", m.ID))
		v := &visitor[C, R]{trial: t, m: m, name: name, disk: d}
		v.Open()
		if _, _, err := v.Applied(); err == nil && len(t.order) > 0 {
			v.applyAll(t.log(v.at, t.order[len(t.order)-1]))
		}
		v.Die()
	}
	m.Disk.Embedded = &embeddedDisk[C, R]{Disk: t.Disk(), fresh: true}
}

// HadRot implements cluster.Embedder.
func (t *trial[C, R]) HadRot(m *cluster.Member) bool {
	d := t.diskOf(m)
	return d != nil && (d.rotten || d.fresh)
}

// SoleKeepers implements cluster.Embedder.
func (t *trial[C, R]) SoleKeepers() bool { return t.judge.IsSoleKeeper() }
