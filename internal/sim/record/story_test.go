package record

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// TestFold: rejected calls are merged into one line, repeats are omitted, and the rest is kept.
func TestFold(t *testing.T) {
	var lines []storyLine
	w := NewRecorder(loop.NewLoop(1), plan.Options{})
	w.Story = &story{last: make(map[string][]string)}
	at := func(ms int) { w.Now = time.Duration(ms) * time.Millisecond }
	value := uint64(0)
	put := func(client int, m raft.NodeID) *Call {
		value++
		op := &Call{Operation: Operation{Client: client, Member: m, Key: 1, Write: true, Value: value}}
		w.LogCall(op, false)
		return op
	}
	end := func(op *Call, o Outcome, err error) {
		op.Ended, op.Outcome, op.Err, op.Index = true, o, err, raft.Index(op.Value)
		w.LogCall(op, true)
	}
	rejection := fmt.Errorf("%w: %w", host.ErrNotCommitted, host.ErrNoLeader)
	beat := raft.AppendEntries{Term: 1, PrevLogIndex: 3, PrevLogTerm: 1}
	at(1)
	a, b := put(8, 2), put(8, 2)
	at(2)
	end(a, OutcomeRejected, rejection)
	end(b, OutcomeRejected, rejection)
	at(3)
	g := put(7, 2)
	c := put(7, 2)
	end(c, OutcomeRejected, rejection)
	w.LogMessage("", 1, 2, beat)
	w.LogMessage("", 1, 3, beat)
	w.LogMessage("", 1, 2, beat)
	w.LogEvent(1, raft.Event{Kind: raft.EventProbing, Node: 3, Index: 4})
	w.LogEvent(1, raft.Event{Kind: raft.EventProbing, Node: 3, Index: 4})
	d, e, f := put(8, 1), put(8, 1), put(8, 1)
	at(4)
	end(d, OutcomeApplied, nil)
	end(e, OutcomeApplied, nil)
	w.Logf("n1 starts")
	end(g, OutcomeRejected, rejection)
	end(f, OutcomeUnknown, host.ErrUnknownOutcome)
	lines = w.Story.lines
	var got []string
	for _, l := range fold(lines) {
		got = append(got, l.text)
	}
	want := []string{
		"clients 7, 8 ask n2 for 4 puts, all refused: no leader (until 0.003)",
		"n2 <- n1 AppendEntries t1 after 3:t1 commit 0",
		"n3 <- n1 AppendEntries t1 after 3:t1 commit 0",
		"n1 probes n3 at 4",
		"client 8 asks n1 for 3 puts: 1=5 1=6 1=7",
		"n1 ends client 8's 1=5 1=6: applied at 5 to 6",
		"n1 starts",
		"n1 ends client 8's put 1=7: unknown: it was not waited for any longer",
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("%d lines are folded to\n%s", len(lines), strings.Join(got, "\n"))
	}
	if len(lines) != 20 {
		t.Errorf("all is %d lines", len(lines))
	}
}

// TestStoryEnds: the story of a stuck run keeps its start and its end.
func TestStoryEnds(t *testing.T) {
	var b strings.Builder
	w := NewRecorder(loop.NewLoop(1), plan.Options{Story: &b})
	w.Story = &story{last: make(map[string][]string)}
	for i := range 3 * storyMax {
		w.Logf("line %d", i)
	}
	w.WriteStory("seed ", "-")
	first, last := "line 0\n", fmt.Sprintf("line %d\n", 3*storyMax-1)
	gap := fmt.Sprintf("... %d lines omitted", 2*storyMax)
	if n := strings.Count(b.String(), "\n"); n > storyMax+20 || !strings.Contains(b.String(), first) ||
		!strings.Contains(b.String(), last) || !strings.Contains(b.String(), gap) {
		t.Errorf("%d lines are printed", n)
	}
	b.Reset()
	w.Story.all = true
	if w.WriteStory("seed ", "-"); strings.Count(b.String(), "\n") < 3*storyMax {
		t.Error("lines are omitted despite All")
	}
}
