package check

import (
	"path"
	"strings"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/record"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// Applied records that a register has applied a command; previous is the command before it.
func Applied(r *cluster.Register, previous raft.Index, e *host.Entry, value uint64) {
	c := CheckerOf(r.M.W)
	m := r.M
	c.W.Mix(uint64(m.ID), uint64(e.Index), r.State)
	c.W.Report.Applied++
	if e.Index <= previous {
		c.W.Fail("Applied Once", "n%d executes entry %d after entry %d", m.ID, e.Index, previous)
		return
	}
	if e.Index > c.CommittedTo() {
		c.W.Fail("State Machine Safety", "n%d executes entry %d, and entries up to %d are committed",
			m.ID, e.Index, c.CommittedTo())
		return
	}
	known := &c.Committed[e.Index-1]
	switch onDisk := c.held(m, e.Index).Term; {
	case onDisk != e.Term:
		c.W.Fail("Durable First", "n%d executes entry %d of term %d, and its disk has one of term %d",
			m.ID, e.Index, e.Term, onDisk)
	case known.term != e.Term:
		c.W.Fail("State Machine Safety", "n%d executes entry %d of term %d, committed is one of term %d",
			m.ID, e.Index, e.Term, known.term)
	case known.executed && known.state != r.State:
		c.W.Fail("State Machine Safety", "n%d is in another state after entry %d than others were", m.ID, e.Index)
	case !known.executed:
		known.executed, known.state = true, r.State
		c.executes(m, e.Index)
		c.executed(e.Index, value)
	}
}

// executed records that a value's command was applied for the first time, by any state machine.
func (c *Checker) executed(i raft.Index, value uint64) {
	if was, ok := c.written[value]; ok {
		c.W.Fail("Exactly Once", "the write of %d takes effect at entry %d and again at entry %d",
			record.WriteOf(value), was, i)
	}
	if c.refused[value] {
		c.W.Fail("Outcome", "the write of %d was refused, and takes effect at entry %d", record.WriteOf(value), i)
	}
	c.written[value] = i
}

// Wrote records what a client is told of its write.
func (c *Checker) Wrote(op *record.Call) {
	at, ok := c.written[op.Value]
	switch op.Outcome {
	case record.OutcomeApplied:
		if !ok || at != op.Index {
			c.W.Fail("Outcome", "%v is said to be at entry %d; it is at %d", op, op.Index, at)
		}
	case record.OutcomeRefused:
		c.refused[op.Value] = true
		if ok {
			c.W.Fail("Outcome", "%v is refused, and has taken effect at entry %d", op, at)
		}
	}
}

// machineAt checks that a state machine has applied what its member reports as applied.
func (c *Checker) machineAt(m *cluster.Member, i raft.Index) {
	if at, _ := c.stateAt(min(i, c.CommittedTo())); m.Machine.Applied < at && !m.Group.Status().LacksState {
		c.W.Fail("State Machine Safety", "n%d says to have applied entry %d, and its machine is at command %d of %d",
			m.ID, i, m.Machine.Applied, at)
	}
}

// stateAt returns what every state machine has at index i: its last command, and the hash of all commands.
func (c *Checker) stateAt(i raft.Index) (raft.Index, uint64) {
	for ; i > 0; i-- {
		if known := &c.Committed[i-1]; known.executed {
			return i, known.state
		}
	}
	return 0, 0
}

// checkState checks that a state machine, or a snapshot, at index i has the state that all others have there, whether
// entries or a snapshot brought it.
func (c *Checker) checkState(m *cluster.Member, whose string, i, applied raft.Index, state uint64) {
	if at, want := c.stateAt(i); at != applied || want != state {
		c.W.Fail("Snapshot State",
			"%s n%d at %d has the state after command %d (%x), which is not the one after command %d (%x)",
			whose, m.ID, i, applied, state, at, want)
	}
}

// started checks where a member and its state machine are when it starts.
func (c *Checker) started(m *cluster.Member, s host.Status, newest snapshot.Meta) {
	if newest.Small && (s.LacksState || s.AppliedIndex < newest.Index) {
		c.lacksState(m, newest)
		newest.Index = s.AppliedIndex // an earlier one, which the log goes back to
	}
	goesOn := m.Machine.IsDurable() && s.CommitIndex > newest.Index // from the state that it has kept
	if s.AppliedIndex != newest.Index || s.CommitIndex != newest.Index && !goesOn {
		c.W.Fail("Recovery", "n%d starts as %v, and its newest snapshot is at %d", m.ID, s.Status, newest.Index)
		return
	}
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
	c.checkState(m, "the machine of", at, m.Machine.Applied, m.Machine.State)
}

// lacksState records that a state machine has less than its member's small snapshot says. Only corruption can bring
// that about: the state machine was synced before that snapshot was there.
func (c *Checker) lacksState(m *cluster.Member, newest snapshot.Meta) {
	if !newest.Small || !cluster.HadRot(m) {
		c.W.Fail("Machine Durable", "n%d's machine is at command %d, and its disk is sound: "+
			"its newest snapshot, at %d, has no copy of what is missing", m.ID, m.Machine.Applied, newest.Index)
	}
}

// Restored records that a state machine goes on from a snapshot.
func Restored(r *cluster.Register) {
	c := CheckerOf(r.M.W)
	c.W.Mix(uint64(r.M.ID), uint64(r.Applied), r.State)
	c.W.Report.Restores++
	Progresses.Of(r.M).Restores = 0
	c.W.Record(record.TraceLine{Kind: record.TraceRest, Node: r.M.ID, Index: r.Applied})
	r.M.Tell("continues from a snapshot, after command %d", r.Applied)
	c.checkState(r.M, "the restored machine of", r.Applied, r.Applied, r.State)
}

// Resumed records up to which command a register's own journal is intact at a start.
func Resumed(j *cluster.Journal) {
	c := CheckerOf(j.M.W)
	m := j.M
	newest := c.SnapshotOf(m)
	at, _ := c.stateAt(newest.Index)
	c.W.ReachIf(record.KeptBehind, j.Last < at)
	lookAtJournal(m, j.Last, at)
	c.W.ReachIf(record.KeptBeyond, j.Last > at)
	m.Tell("has kept the state of command %d", j.Last)
	if j.Last > c.CommittedTo() || j.Last > 0 && c.Committed[j.Last-1].term != j.Term {
		c.W.Fail("Recovery", "n%d has kept the state of entry %d of term %d, which is not committed",
			m.ID, j.Last, j.Term)
	}
}

// lookAtJournal notes whether a start has found the corruption in a register's journal. last is the last command that
// is sound, snapshot the one of the newest snapshot.
func lookAtJournal(m *cluster.Member, last, snapshot raft.Index) {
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

// checkSynced checks a snapshot that a member has taken, when it gets its name. What the register has kept by
// itself must be durable up to the same command: otherwise a state machine that has its state would have to be restored
// after the next loss of power. The snapshot of a received checkpoint needs that checkpoint to be durable instead.
func checkSynced(m *cluster.Member, name string) {
	if m.Machine == nil || !m.Machine.Keeps() || !strings.HasSuffix(name, ".tmp") {
		return
	}
	if m.Host == nil && m.Disk.Rotten { // a start restores it from its copy
		return
	}
	i, _, ok := parseSnapshot(path.Base(name))
	if !ok {
		m.W.Fail("Snapshot Durable", "n%d names a snapshot %q", m.ID, name)
		return
	}
	if m.Part == host.PartReceiver {
		dir := checkpoint.Dir{FS: m.Disk.FS.CrashClone(memfs.CrashConfig{}), Path: cluster.SnapshotsDir}
		entry := checkpoint.Entry{Group: cluster.Group, Index: i, Term: CheckerOf(m.W).CommittedEntry(i).Term}
		if files, err := dir.Open(entry); files == nil && !m.Disk.Rotten {
			m.W.Fail("Machine Durable", "n%d names the snapshot at %d, and its checkpoint is not durable (%v)",
				m.ID, i, err)
		}
		return
	}
	if at, _ := CheckerOf(m.W).stateAt(i); m.Machine.Journal.Synced < at {
		m.W.Fail("Machine Durable",
			"n%d has written its snapshot at %d, and its machine's own state was made durable after command %d of %d",
			m.ID, i, m.Machine.Journal.Synced, at)
	}
}

// Note records the register's part of a command that an embedder's state machine applies. The first state machine to
// apply it counts.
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

// WrittenAt returns the entry by which a value was written; zero: by none.
func (c *Checker) WrittenAt(value uint64) raft.Index { return c.written[value] }

// StateAt returns what every state machine has after entry i: its last command, and the hash of all commands.
func (c *Checker) StateAt(i raft.Index) (last raft.Index, state uint64) { return c.stateAt(i) }
