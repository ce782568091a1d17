package raft

import "testing"

// TestStrictReadInABatch: a lease must not serve a request if any of its reads is strict, whichever came first.
func TestStrictReadInABatch(t *testing.T) {
	r := newLeader(t, NewConfiguration(1, 2, 3))
	if err := r.Receive(2, AppendEntries{Term: 2, LeaderID: 2}); err != nil {
		t.Fatal(err)
	}
	if r.ReadIndex(1) != nil || r.ReadLease(2) != nil {
		t.Fatal("a read was rejected")
	}
	var requests []ReadIndex
	for _, e := range r.Effects().Messages {
		if m, ok := e.Message.(ReadIndex); ok {
			requests = append(requests, m)
		}
	}
	if len(requests) != 1 || requests[0].Lease {
		t.Errorf("sent %+v, want one request without a lease", requests)
	}
}
