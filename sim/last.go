package sim

import (
	"bytes"
	"fmt"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// finalCommands is the number of commands with which state machines are compared at the end of a run.
const finalCommands = 40

// Last implements cluster.Embedder. It applies more commands, whose replies reveal any divergence that the run has
// caused. One state machine writes a snapshot late, and others are restored from it.
func (t *trial[C, R]) Last(members []*cluster.Member) {
	if t.w.Failure != nil || len(members) == 0 {
		return
	}
	var es []host.Entry
	from, term := members[0].Machine.Applied, operator.LatestTerm(t.w)
	for i := range raft.Index(finalCommands) {
		es = append(es, host.Entry{Index: from + 1 + i, Term: term, Command: t.DrawCommand(t.w.Rand)})
	}
	for i, m := range members {
		v := m.Machine.Embedded.(*visitor[C, R])
		v.name = record.Mention(fmt.Sprintf("n%d, after the faults have ended,", m.ID))
		switch {
		case i == 0:
			v.checkSnapshot(es)
		case v.disk != nil:
			v.applyWithCrashes(es)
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

// applyWithCrashes applies the entries, and crashes and reopens the state machine between batches.
func (v *visitor[C, R]) applyWithCrashes(es []host.Entry) {
	for len(es) > 0 && v.w.Failure == nil {
		n := 1 + v.w.Rand.IntN(len(es))
		v.applyAll(es[:n])
		es = es[n:]
		if v.w.Failure != nil || v.w.Chance(500) && v.Sync() != nil {
			return
		}
		reopened := v.reopen()
		if v.w.Failure != nil {
			return
		}
		lost := v.log(reopened.lastApplied, v.lastApplied)
		v = reopened
		v.applyAll(lost)
	}
}

// reopen crashes the state machine, and returns a new one that is opened on its disk.
func (v *visitor[C, R]) reopen() *visitor[C, R] {
	v.Die()
	reopened := &visitor[C, R]{trial: v.trial, m: v.m, name: v.name, disk: v.disk}
	if reopened.Open(); v.w.Failure == nil {
		reopened.Applied()
	}
	return reopened
}

// checkSnapshot takes a snapshot, and writes it after half of the entries have been applied. It then restores two state
// machines from it: a new one, and one that has applied some of the earlier commands.
func (v *visitor[C, R]) checkSnapshot(es []host.Entry) {
	at := v.lastApplied
	var b bytes.Buffer
	write, err := v.Snapshot()
	if err != nil {
		return
	}
	v.applyAll(es[:finalCommands/2])
	if v.w.Failure != nil || write(&b) != nil {
		return
	}
	v.applyAll(es[finalCommands/2:])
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
			o.restoreAndApply(b.Bytes(), at, es)
		}
	}
}

// log returns the applied entries with an index in (from, to].
func (t *trial[C, R]) log(from, to raft.Index) (es []host.Entry) {
	for _, i := range t.order {
		if x := t.applied[i]; i > from && i <= to {
			es = append(es, host.Entry{Index: i, Term: x.term, Command: x.data})
		}
	}
	return es
}

// restoreAndApply restores the state machine from a snapshot, and applies the entries after it. A durable state machine
// crashes in between.
func (v *visitor[C, R]) restoreAndApply(snapshot []byte, at raft.Index, es []host.Entry) {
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
