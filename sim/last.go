package sim

import (
	"bytes"
	"fmt"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/operator"
	"github.com/balsa-raft/balsa/sim/record"
)

// tail is with how many commands state machines are compared at the end of a run.
const tail = 40

// Last implements cluster.Embedder. What a run has left in the state machines shows in how they reply to more commands.
// One state machine has its snapshot written late, and others are restored from that.
func (t *trial[C, R]) Last(members []*cluster.Member) {
	if t.w.Failure != nil || len(members) == 0 {
		return
	}
	var es []host.Entry
	from, term := members[0].Machine.Applied, operator.LatestTerm(t.w)
	for i := range raft.Index(tail) {
		es = append(es, host.Entry{Index: from + 1 + i, Term: term, Command: t.DrawCommand(t.w.Rand)})
	}
	for i, m := range members {
		v := m.Machine.Embedded.(*visitor[C, R])
		v.name = record.Mention(fmt.Sprintf("n%d, after the faults have ended,", m.ID))
		switch {
		case i == 0:
			v.passOn(es)
		case v.disk != nil:
			v.comeBack(es)
		default:
			v.applyAll(es)
		}
	}
}

// applyAll applies the entries in batches.
func (v *visitor[C, R]) applyAll(es []host.Entry) {
	for len(es) > 0 && v.w.Failure == nil {
		n := 1 + v.w.Rand.IntN(min(len(es), 8))
		batch := make([]host.Entry, n)
		for i := range batch {
			batch[i] = es[i]
			batch[i].Command = bytes.Clone(es[i].Command)
		}
		if v.Apply(batch) != nil {
			return
		}
		es = es[n:]
	}
}

// comeBack applies the entries, and has the state machine die in between.
func (v *visitor[C, R]) comeBack(es []host.Entry) {
	for len(es) > 0 && v.w.Failure == nil {
		n := 1 + v.w.Rand.IntN(len(es))
		v.applyAll(es[:n])
		es = es[n:]
		if v.w.Failure != nil || v.w.Chance(500) && v.Sync() != nil {
			return
		}
		again := v.reopen()
		if v.w.Failure != nil {
			return
		}
		lost := v.log(again.at, v.at)
		v = again
		v.applyAll(lost)
	}
}

// reopen ends the state machine, and returns the one that is then opened on its disk.
func (v *visitor[C, R]) reopen() *visitor[C, R] {
	v.Die()
	again := &visitor[C, R]{trial: v.trial, m: v.m, name: v.name, disk: v.disk}
	if again.Open(); v.w.Failure == nil {
		again.Applied()
	}
	return again
}

// passOn takes a snapshot, and writes it when half of the entries have been applied. Two state machines are then
// restored from it: a new one, and one that has applied some of the commands before.
func (v *visitor[C, R]) passOn(es []host.Entry) {
	at := v.at
	var b bytes.Buffer
	write, err := v.Snapshot()
	if err != nil {
		return
	}
	v.applyAll(es[:tail/2])
	if v.w.Failure != nil || write(&b) != nil {
		return
	}
	v.applyAll(es[tail/2:])
	before := v.log(0, at)
	for _, n := range []int{0, v.w.Rand.IntN(len(before) + 1)} {
		o := &visitor[C, R]{trial: v.trial, name: "a new state machine"}
		if n > 0 {
			o.name = "a state machine that was behind"
		}
		if v.Disk != nil {
			o.disk = &embeddedDisk[C, R]{Disk: v.Disk()}
		}
		if v.w.Failure == nil {
			o.Open()
			o.applyAll(before[:n])
			o.begin(b.Bytes(), at, es)
		}
	}
}

// log returns what was applied after entry from, up to entry to.
func (t *trial[C, R]) log(from, to raft.Index) (es []host.Entry) {
	for _, i := range t.order {
		if x := t.executed[i]; i > from && i <= to {
			es = append(es, host.Entry{Index: i, Term: x.term, Command: x.data})
		}
	}
	return es
}

// begin restores the state machine from a snapshot, and applies the entries after it. A state machine that keeps its
// state dies in between.
func (v *visitor[C, R]) begin(snapshot []byte, at raft.Index, es []host.Entry) {
	if v.w.Failure != nil || v.Restore(bytes.NewReader(snapshot), at) != nil {
		return
	}
	if v.disk != nil {
		if v.Sync() != nil {
			return
		}
		v = v.reopen()
	}
	v.applyAll(es)
}
