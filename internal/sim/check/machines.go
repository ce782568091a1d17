package check

import (
	"path"
	"strings"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// Applied records that a register has applied a command; previous is the command before it.
func Applied(r *cluster.Register, previous raft.Index, e *host.Entry, value uint64) {
	c := CheckerOf(r.M.W)
	m := r.M
	c.W.Mix(uint64(m.ID), uint64(e.Index), r.State)
	c.W.Report.Applied++
	if e.Index <= previous {
		c.W.Fail("Applied Once", "n%d applies entry %d after entry %d", m.ID, e.Index, previous)
		return
	}
	if e.Index > c.CommittedTo() {
		c.W.Fail("State Machine Safety", "n%d applies entry %d, but the commit index is %d",
			m.ID, e.Index, c.CommittedTo())
		return
	}
	known := &c.Committed[e.Index-1]
	switch onDisk := c.stored(m, e.Index).Term; {
	case onDisk != e.Term:
		c.W.Fail("Durable First", "n%d applies entry %d of term %d, but its disk has one of term %d",
			m.ID, e.Index, e.Term, onDisk)
	case known.term != e.Term:
		c.W.Fail("State Machine Safety", "n%d applies entry %d of term %d, but the committed one has term %d",
			m.ID, e.Index, e.Term, known.term)
	case known.applied && known.state != r.State:
		c.W.Fail("State Machine Safety", "n%d's state after entry %d differs from that of other members", m.ID, e.Index)
	case !known.applied:
		known.applied, known.state = true, r.State
		c.checkFirstApply(m, e.Index)
		c.recordWrite(e.Index, value)
	}
}

// recordWrite records that a value's command was applied for the first time, by any state machine.
func (c *Checker) recordWrite(i raft.Index, value uint64) {
	if was, ok := c.written[value]; ok {
		c.W.Fail("Exactly Once", "the write of %d takes effect at entry %d and again at entry %d",
			record.WriteOf(value), was, i)
	}
	if c.rejected[value] {
		c.W.Fail("Outcome", "the write of %d was rejected, but takes effect at entry %d", record.WriteOf(value), i)
	}
	c.written[value] = i
}

// Wrote checks the outcome that a client receives for its write.
func (c *Checker) Wrote(op *record.Call) {
	at, ok := c.written[op.Value]
	switch op.Outcome {
	case record.OutcomeApplied:
		if !ok || at != op.Index {
			c.W.Fail("Outcome", "%v is reported at entry %d, but is at %d", op, op.Index, at)
		}
	case record.OutcomeRejected:
		c.rejected[op.Value] = true
		if ok {
			c.W.Fail("Outcome", "%v is rejected, but took effect at entry %d", op, at)
		}
	}
}

// checkAppliedIndex checks that a state machine has applied what its member reports as applied.
func (c *Checker) checkAppliedIndex(m *cluster.Member, i raft.Index) {
	if at, _ := c.stateAt(min(i, c.CommittedTo())); m.Machine.Applied < at && !m.Group.Status().LacksState {
		c.W.Fail("State Machine Safety",
			"n%d reports applied index %d, but its state machine is at command %d, want %d",
			m.ID, i, m.Machine.Applied, at)
	}
}

// stateAt returns what every state machine has at index i: its last command, and the hash of all commands.
func (c *Checker) stateAt(i raft.Index) (raft.Index, uint64) {
	for ; i > 0; i-- {
		if known := &c.Committed[i-1]; known.applied {
			return i, known.state
		}
	}
	return 0, 0
}

// checkState checks that a state machine or snapshot at index i has the same state as all others at that index, whether
// it got there by applying entries or from a snapshot.
func (c *Checker) checkState(m *cluster.Member, whose string, i, applied raft.Index, state uint64) {
	if at, want := c.stateAt(i); at != applied || want != state {
		c.W.Fail("Snapshot State",
			"%s n%d at %d has the state after command %d (%x), want that after command %d (%x)",
			whose, m.ID, i, applied, state, at, want)
	}
}

// checkStartState checks the indexes of a starting member, and the state of its state machine.
func (c *Checker) checkStartState(m *cluster.Member, s host.Status, newest snapshot.Meta) {
	if newest.Small && (s.LacksState || s.AppliedIndex < newest.Index) {
		c.checkLostState(m, newest)
		newest.Index = s.AppliedIndex // an earlier snapshot, which the log still reaches back to
	}
	if s.AppliedIndex != newest.Index || s.CommitIndex < newest.Index {
		c.W.Fail("Recovery", "n%d starts as %v, but its newest snapshot is at %d", m.ID, s.Status, newest.Index)
		return
	}
	c.checkRecoveredCommit(m, s.Status)
	if s.FirstIndex > 1 {
		c.W.Report.StartsBehind++
	}
	if s.LacksState {
		c.W.Report.LostStates++
		return
	}
	at := s.AppliedIndex
	if m.Machine.IsDurable() {
		at = max(at, m.Machine.Applied)
	}
	c.checkState(m, "the state machine of", at, m.Machine.Applied, m.Machine.State)
}

// checkLostState checks a state machine that is behind its member's small snapshot. Only corruption can cause that,
// because the state machine was synced before the snapshot was written.
func (c *Checker) checkLostState(m *cluster.Member, newest snapshot.Meta) {
	if !newest.Small || !cluster.HadRot(m) {
		c.W.Fail("Machine Durable", "n%d's state machine is at command %d although its disk is intact: "+
			"its newest snapshot, at %d, has no copy of what is missing", m.ID, m.Machine.Applied, newest.Index)
	}
}

// Restored checks a state machine that was restored from a snapshot.
func Restored(r *cluster.Register) {
	c := CheckerOf(r.M.W)
	c.W.Mix(uint64(r.M.ID), uint64(r.Applied), r.State)
	c.W.Report.Restores++
	Progresses.Of(r.M).Restores = 0
	c.W.Record(record.TraceLine{Kind: record.TraceRest, Node: r.M.ID, Index: r.Applied})
	r.M.Logf("continues from a snapshot, after command %d", r.Applied)
	c.checkState(r.M, "the restored state machine of", r.Applied, r.Applied, r.State)
}

// Resumed checks the last intact command in a register's journal at startup.
func Resumed(j *cluster.Journal) {
	c := CheckerOf(j.M.W)
	m := j.M
	newest := c.SnapshotOf(m)
	at, _ := c.stateAt(newest.Index)
	c.W.ReachIf(record.KeptBehind, j.Last < at)
	coverJournal(m, j.Last, at)
	c.W.ReachIf(record.KeptBeyond, j.Last > at)
	m.Logf("has kept the state of command %d", j.Last)
	if j.Last > c.CommittedTo() || j.Last > 0 && c.Committed[j.Last-1].term != j.Term {
		c.W.Fail("Recovery", "n%d recovered the state after entry %d of term %d, which is not committed",
			m.ID, j.Last, j.Term)
	}
}

// coverJournal records whether a start detected the corruption in a register's journal. last is the last intact
// command, and snapshot is the last command in the newest snapshot.
func coverJournal(m *cluster.Member, last, snapshot raft.Index) {
	if !m.Disk.RottenJournal {
		return
	}
	m.Disk.RottenJournal = false
	if last < m.Disk.Keeps {
		m.W.Reach(record.KeptRotten)
		m.W.ReachIf(record.KeptRottenBehind, last < snapshot)
		m.Disk.Keeps = last
	}
}

// checkSynced checks a snapshot when it is renamed to its final name. The register's own state must be durable up to
// the same command: otherwise a durable state machine would need a restore after the next power loss. For a received
// checkpoint, the checkpoint must be durable instead.
func checkSynced(m *cluster.Member, name string) {
	if m.Machine == nil || !m.Machine.Keeps() || !strings.HasSuffix(name, ".tmp") {
		return
	}
	if m.Host == nil && m.Disk.Rotten { // startup restores the file from its mirror copy
		return
	}
	i, _, ok := parseSnapshot(path.Base(name))
	if !ok {
		m.W.Fail("Snapshot Durable", "n%d gives a snapshot the invalid name %q", m.ID, name)
		return
	}
	if m.Part == host.PartReceiver {
		dir := checkpoint.Dir{FS: m.Disk.FS.CrashClone(memfs.CrashConfig{}), Path: cluster.SnapshotsDir}
		entry := checkpoint.Entry{Group: cluster.Group, Index: i, Term: CheckerOf(m.W).CommittedEntry(i).Term}
		if files, err := dir.Open(entry); files == nil && !m.Disk.Rotten {
			m.W.Fail("Machine Durable", "n%d finalizes the snapshot at %d, but its checkpoint is not durable (%v)",
				m.ID, i, err)
		}
		return
	}
	if at, _ := CheckerOf(m.W).stateAt(i); m.Machine.Journal.Synced < at {
		m.W.Fail("Machine Durable",
			"n%d has written a snapshot at %d, but its state machine is durable only up to command %d, want %d",
			m.ID, i, m.Machine.Journal.Synced, at)
	}
}

// Note records the register's part of a command that an embedder's state machine applies. Only the first application is
// recorded.
func Note(w *cluster.World, p cluster.Put) {
	c := CheckerOf(w)
	if n := len(c.puts); n == 0 || c.puts[n-1].Index < p.Index {
		c.puts = append(c.puts, p)
	}
}

// Rebuild brings a register to the state that it had after entry i.
func Rebuild(r *cluster.Register, i raft.Index) {
	c := CheckerOf(r.M.W)
	for _, p := range c.puts {
		if p.Index > i {
			break
		}
		r.Values[p.Key], r.Applied = p.Value, p.Index
		r.State = c.Committed[p.Index-1].state
	}
}

// WrittenAt returns the index of the entry that wrote a value, or zero if there is none.
func (c *Checker) WrittenAt(value uint64) raft.Index { return c.written[value] }

// StateAt returns what every state machine has after entry i: its last command, and the hash of all commands.
func (c *Checker) StateAt(i raft.Index) (last raft.Index, state uint64) { return c.stateAt(i) }
