package raft

import "testing"

// TestOneStallIsOneAttempt: a leader has a stalled disk, and its transfer target does not take over. That counts as one
// attempt, so the backoff doubles rather than quadruples.
func TestOneStallIsOneAttempt(t *testing.T) {
	r := newLeader(t, NewConfiguration(1, 2, 3))
	hears := func(match Index) {
		for _, id := range []NodeID{2, 3} {
			if err := r.Receive(id, AppendEntriesReply{Term: 1, Success: true, MatchIndex: match}); err != nil {
				t.Fatal(err)
			}
		}
		r.Effects()
	}
	for range 2 {
		if _, err := r.Propose(Proposal{Data: []byte("x")}); err != nil {
			t.Fatal(err)
		}
	}
	r.Effects() // nothing is Persisted any more
	for range 3*r.config.ElectionTicks - 1 {
		hears(3)
		r.Tick()
	}
	if r.role != Leader || r.stalls.count != 1 {
		t.Errorf("a %v after %d attempts, want a leader after 1", r.role, r.stalls.count)
	}
}
