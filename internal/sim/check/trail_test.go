package check

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// fakeRun is a run that a test scripts. Each event takes a millisecond.
type fakeRun struct {
	w  *record.Recorder
	id uint64
}

func newFakeRun() *fakeRun {
	r := record.NewRecorder(loop.NewLoop(1), plan.Options{})
	r.Lines = &record.TraceWriter{Past: &record.Diary{Sends: make(map[uint64]int)}}
	r.CutLinks = func() []record.TraceLink { return nil }
	return &fakeRun{w: r}
}

func (p *fakeRun) next() { p.w.Now += time.Millisecond }

func (p *fakeRun) event(id raft.NodeID, kind raft.EventKind, term raft.Term, peer raft.NodeID, i raft.Index) {
	p.next()
	p.w.RecordAll(record.Happening{
		Event:     raft.Event{Kind: kind, Term: term, Node: peer, Index: i},
		TraceLine: record.TraceLine{Kind: record.TraceEvent, Node: id, Term: term, Peer: peer, Index: i},
	})
}

// save makes the hard state and entries of one term durable on a member.
func (p *fakeRun) save(id raft.NodeID, h raft.HardState, term raft.Term, from, to raft.Index) {
	p.next()
	batch := []wal.Save{{HardState: h, First: 1, Entries: entriesOf(term, from, to)}}
	line := record.TraceLine{Kind: record.TraceSaved, Node: id, Text: record.DescribeSaves(batch)}
	p.w.RecordAll(record.Happening{TraceLine: line, Saves: record.SavedOf(batch)})
}

func entriesOf(term raft.Term, from, to raft.Index) (es []raft.Entry) {
	for i := from; i <= to && i > 0; i++ {
		es = append(es, raft.Entry{Index: i, Term: term})
	}
	return es
}

// send records a message that is sent, and then arrives or is lost.
func (p *fakeRun) send(from, to raft.NodeID, m raft.Message, how string) {
	p.next()
	p.id++
	p.w.RecordMessage(record.TraceSend, from, to, p.id, m)
	p.next()
	p.w.RecordMessage(how, from, to, p.id, m)
}

func (p *fakeRun) fail(property, format string, args ...any) string {
	p.next()
	p.w.Fail(property, format, args...)
	var b strings.Builder
	for _, s := range p.w.Trail(record.Properties[property].Trail) {
		fmt.Fprintf(&b, "%s\n", s.Text)
	}
	return b.String()
}

// TestTrailOfEntry checks that an entry's trail shows who wrote the entry and its predecessor, who received it, and any
// anomalies.
func TestTrailOfEntry(t *testing.T) {
	p := newFakeRun()
	p.event(1, raft.EventLeader, 1, 0, 0)
	p.save(1, raft.HardState{CurrentTerm: 1, VotedFor: 1}, 1, 1, 3)
	p.event(1, raft.EventQuorumLost, 1, 0, 0)
	p.event(3, raft.EventLeader, 2, 0, 0)
	p.save(3, raft.HardState{CurrentTerm: 2, VotedFor: 3}, 2, 1, 3)
	p.save(2, raft.HardState{CurrentTerm: 2}, 2, 1, 1)
	p.event(1, raft.EventLeader, 3, 0, 0)
	p.save(1, raft.HardState{CurrentTerm: 3, VotedFor: 1}, 3, 4, 4)
	m := raft.AppendEntries{Term: 3, LeaderID: 1, PrevLogIndex: 3, PrevLogTerm: 1, Entries: entriesOf(3, 4, 4)}
	p.send(1, 2, m, record.TraceLost)
	p.send(1, 3, raft.AppendEntries{Term: 3, PrevLogIndex: 1, PrevLogTerm: 1}, record.TraceArrive)
	p.send(1, 3, m, record.TraceArrive)
	p.save(3, raft.HardState{CurrentTerm: 3}, 3, 4, 4)
	got := p.fail("Log Matching", "n%d took entry %d of term %d behind ...",
		raft.NodeID(3), raft.Index(4), raft.Term(3))
	want := `n1 leader of term 1
n1 has made durable t1 vote n1, log from 1 [1:t1..3:t1]
n1 steps down in term 1: no quorum
n3 leader of term 2
n3 has made durable t2 vote n3, log from 1 [1:t2..3:t2]
n1 leader of term 3
n1 has made durable t3 vote n1, log from 1 [4:t3]  (4:t3 is behind 3:t1 here)
n1 -> n2 is lost: AppendEntries t3 after 3:t1 [4:t3] commit 0
n3 <- n1 AppendEntries t3 after 3:t1 [4:t3] commit 0  (n3's disk has 3:t2 there)
n3 has made durable t3, log from 1 [4:t3]  (4:t3 is behind 3:t2 here)
Log Matching does not hold
`
	if got != want {
		t.Errorf("the trail is\n%s", got)
	}
	if strings.Contains(got, "[1:t2]") || strings.Contains(got, "after 1:t1") {
		t.Errorf("the trail has what does not bear on entry 4:\n%s", got)
	}
}

// TestTrailOfRejection checks that a message that must be rejected is in the trail, however long the trail is.
func TestTrailOfRejection(t *testing.T) {
	p := newFakeRun()
	p.save(3, raft.HardState{CurrentTerm: 1}, 1, 1, 2)
	p.send(1, 3, raft.AppendEntries{Term: 20, PrevLogIndex: 2, PrevLogTerm: 1}, record.TraceArrive)
	p.send(1, 3, raft.AppendEntries{Term: 20, PrevLogIndex: 2, PrevLogTerm: 2}, record.TraceArrive)
	for term := raft.Term(1); term < record.TrailLeast+2; term++ {
		p.event(1, raft.EventLeader, term, 0, 0)
	}
	got := p.fail("Log Matching", "n%d ... entry %d of term %d", raft.NodeID(3), raft.Index(2), raft.Term(2))
	if !strings.Contains(got, "(n3's disk has 2:t1 there)") || strings.Contains(got, "after 2:t1") {
		t.Errorf("the trail is\n%s", got)
	}
}

// TestTrailOfTruncation checks that the trail shows which entries were truncated, and by which message.
func TestTrailOfTruncation(t *testing.T) {
	p := newFakeRun()
	p.event(1, raft.EventLeader, 1, 0, 0)
	p.save(2, raft.HardState{CurrentTerm: 1}, 1, 1, 3)
	p.send(1, 2, raft.AppendEntries{Term: 1, Entries: entriesOf(1, 1, 1)}, record.TraceArrive)
	p.event(2, raft.EventTruncated, 1, 0, 1)
	p.save(2, raft.HardState{CurrentTerm: 1}, 1, 1, 1)
	got := p.fail("Committed Is Durable", "n%d says that entry %d of term %d ...",
		raft.NodeID(1), raft.Index(3), raft.Term(1))
	for _, want := range []string{
		"n2 <- n1 AppendEntries t1 after 0:t0 [1:t1]", "n2 entries from 1 on superseded",
		"(3:t1 is gone from its disk)",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is not in the trail\n%s", want, got)
		}
	}
}

// TestTrailOfElection checks that an election's trail shows the candidates, the votes, and whose log was longer.
func TestTrailOfElection(t *testing.T) {
	p := newFakeRun()
	p.event(1, raft.EventLeader, 1, 0, 0)
	p.save(2, raft.HardState{CurrentTerm: 1, VotedFor: 1}, 1, 1, 5)
	p.event(3, raft.EventCandidate, 2, 0, 0)
	ask := raft.RequestVote{Term: 2, CandidateID: 3, LastLogIndex: 2, LastLogTerm: 1, PreVote: true}
	p.send(3, 2, ask, record.TraceArrive)
	ask.PreVote = false
	p.send(3, 2, ask, record.TraceArrive)
	p.event(2, raft.EventVoted, 2, 3, 0)
	p.save(2, raft.HardState{CurrentTerm: 2, VotedFor: 3}, 0, 0, 0)
	p.event(3, raft.EventLeader, 2, 0, 0)
	got := p.fail("Leader Completeness", "n%d leads term %d without entry %d of term %d",
		raft.NodeID(3), raft.Term(2), raft.Index(5), raft.Term(1))
	want := `n1 leader of term 1
n2 has made durable t1 vote n1, log from 1 [1:t1..5:t1]
n3 candidate in term 2
n2 <- n3 RequestVote t2 last 2:t1  (n2's own log ends later, with 5:t1)
n2 votes for n3 in term 2
n2 has made durable t2 vote n3, log from 1
n3 leader of term 2
Leader Completeness does not hold
`
	if got != want {
		t.Errorf("the trail is\n%s", got)
	}
}

// TestTrailOfHistory checks that a register's trail has the conflicting calls, and none on other registers.
func TestTrailOfHistory(t *testing.T) {
	p := newFakeRun()
	p.w.Lines.Last, p.w.Lines.IDs = make(map[raft.NodeID]string), make(map[*record.Call]uint64)
	call := func(m raft.NodeID, key int, write bool, value uint64) {
		op := &record.Call{Operation: record.Operation{Client: 1, Member: m, Key: key, Write: write, Value: value}}
		p.next()
		p.w.RecordCall(op, false)
		op.Ended, op.Outcome, op.Index = true, record.OutcomeApplied, raft.Index(value)
		p.next()
		p.w.RecordCall(op, true)
	}
	p.event(1, raft.EventLeader, 1, 0, 0)
	call(1, 1, true, 5)
	call(1, 2, true, 6)
	call(1, 1, true, 7)
	p.event(2, raft.EventLeader, 2, 0, 0)
	call(1, 1, false, 5)
	err := CheckLinearizable([]record.Operation{
		{Key: 1, Write: true, Value: 5, Call: 1, Return: 2, Outcome: record.OutcomeApplied},
		{Key: 1, Write: true, Value: 7, Call: 3, Return: 4, Outcome: record.OutcomeApplied},
		{Key: 1, Value: 5, Call: 5, Return: 6, Outcome: record.OutcomeApplied},
	})
	got := p.fail("Linearizable", "%v", err)
	for _, want := range []string{
		"n1 leader of term 1", "client 1 asks n1 to put 1=5", "client 1 asks n1 to put 1=7",
		"n1 ends client 1's put 1=7: applied at 7", "n2 leader of term 2", "n1 ends client 1's read of 1: 5, as of 5",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is not in the trail\n%s", want, got)
		}
	}
	if strings.Contains(got, "2=6") {
		t.Errorf("another register is in the trail\n%s", got)
	}
}
