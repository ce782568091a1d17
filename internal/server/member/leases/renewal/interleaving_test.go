package renewal

import (
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// pausingStore calls pause before and after each read.
type pausingStore struct {
	AppliedStore
	pause func()
}

func (s pausingStore) Lease(id int64) (kv.Lease, bool) {
	s.pause()
	defer s.pause()
	return s.AppliedStore.Lease(id)
}

func (s pausingStore) Keeper() kv.Keeper {
	s.pause()
	defer s.pause()
	return s.AppliedStore.Keeper()
}

func (s pausingStore) Auth() *auth.State {
	s.pause()
	defer s.pause()
	return s.AppliedStore.Auth()
}

func (s pausingStore) Refuses(c kv.Command) error {
	s.pause()
	defer s.pause()
	return s.AppliedStore.Refuses(c)
}

func replicaAt(log []kv.Command, committed, applied int) *replica {
	r := newReplica()
	for _, c := range log {
		r.append(c)
	}
	r.commit(committed)
	r.apply(applied)
	r.commit(committed)
	return r
}

// interleave calls read with every commit and applied index. At each of its accesses to the store in turn, the rest of
// the log is committed and applied. valid has the true states of lease 1 from the start of the call to its end.
func interleave(log []kv.Command, read func(c Committed, valid []Result)) {
	states, store := []Result{{}}, memdisk.NewStore()
	for i := range log {
		apply(store, log[i:i+1])
		lease, _ := store.Lease(1)
		states = append(states, Result{Token: store.Keeper().Token, TTL: lease.TTL})
	}
	for committed := range states {
		for applied := range committed + 1 {
			for at, pauses := 1, 1; at <= pauses; at++ {
				r := replicaAt(log, committed, applied)
				pauses = 0
				read(Committed{pausingStore{r.store, func() {
					pauses++
					if pauses == at {
						r.commit(len(log))
						r.apply(len(log))
						r.commit(len(log))
					}
				}}, r.Backlog}, states[committed:])
			}
		}
	}
}

func TestTTLWhileCommandsAreApplied(t *testing.T) {
	alarm := kv.Alarm{Type: kv.AlarmNoSpace, Member: 1}
	commands := []kv.Command{
		grant(1, 5), grant(1, 9), revoke(1),
		{Alarm: &kv.AlarmRequest{Alarm: alarm}}, {Alarm: &kv.AlarmRequest{Alarm: alarm, Off: true}},
	}
	n := len(commands)
	for i := range n * n * n {
		interleave([]kv.Command{commands[i%n], commands[i/n%n], commands[i/n/n]}, func(c Committed, valid []Result) {
			if ttl := c.TTL(1); ttl != TTLNotYet && !slices.Contains(valid, Result{TTL: ttl}) {
				t.Fatalf("log %d: the TTL is %d, want one of %+v", i, ttl, valid)
			}
		})
	}
}

func TestLessorWhileCommandsAreApplied(t *testing.T) {
	interleave([]kv.Command{keep(7, 0), keep(8, 7), keep(6, 7), keep(9, 8)}, func(c Committed, valid []Result) {
		if token := c.Keeper().Token; !slices.Contains(valid, Result{Token: token}) {
			t.Fatalf("the token is %d, want one of %+v", token, valid)
		}
	})
}

// TestLeaseRevokedByThePreviousLessor: lessor 8 has renewed the lease before it applied the revocation.
func TestLeaseRevokedByThePreviousLessor(t *testing.T) {
	log, renewed := []kv.Command{grant(1, 5), keep(7, 0), revoke(1), keep(8, 7)}, Result{Token: 8, TTL: 5}
	interleave(log, func(c Committed, _ []Result) {
		if renewed.IsConfirmedBy(c.AppliedStore, 1) {
			t.Fatal("the store confirms the renewal")
		}
	})
	interleave(log, func(c Committed, _ []Result) {
		if c.Confirms(renewed, 1) {
			t.Fatal("the backlog confirms the renewal")
		}
	})
}

func TestBacklogReachesTheCommitIndex(t *testing.T) {
	r := replicaAt([]kv.Command{put, put, put, put}, 3, 1)
	if got := r.Backlog.CommitIndex(); got != 3 || !r.Backlog.Covers(3) {
		t.Errorf("the commit index is %d; entry 3 is covered: %v", got, r.Backlog.Covers(3))
	}
	r.observer.Truncate(1)
	r.observer.Advance(3, 2)
	if !r.Backlog.Covers(3) {
		t.Error("a reset of the log has made committed entries unknown")
	}
	r.observer.Advance(3, 9) // a durable store can be ahead after a restart
	if got := r.Backlog.CommitIndex(); got != 9 {
		t.Errorf("the commit index is %d, behind the store", got)
	}
}
