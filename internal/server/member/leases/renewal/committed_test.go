package renewal

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// replica is a log, a store that lags behind it, and the true state at the commit index.
type replica struct {
	Committed
	observer           host.LogObserver
	store, truth       *kv.Store
	log                []kv.Command
	committed, applied int
}

func newReplica() *replica {
	r := &replica{store: memdisk.NewStore(), truth: memdisk.NewStore()}
	r.Committed = Committed{r.store, &Backlog{}}
	r.observer = r.Backlog.Observe(balsa.Linearizable)
	return r
}

func (r *replica) append(c kv.Command) {
	r.log = append(r.log, c)
	encoded, _ := c.AppendBinary(nil)
	r.observer.Append(balsa.Index(len(r.log)), encoded)
}

func (r *replica) commit(to int) {
	apply(r.truth, r.log[r.committed:to])
	r.committed = to
	r.observer.Advance(balsa.Index(r.committed), balsa.Index(r.applied))
}

// apply leaves the observer behind the store, until the next commit.
func (r *replica) apply(to int) {
	apply(r.store, r.log[r.applied:to])
	r.applied = to
}

func apply(s *kv.Store, commands []kv.Command) {
	s.Apply(func(yield func(balsa.Entry[kv.Command, kv.Response]) bool) {
		for _, c := range commands {
			yield(balsa.NewEntry(0, 0, c, func(kv.Response) {}))
		}
	})
}

func grant(id, ttl int64) kv.Command {
	return kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: id, TTL: ttl}}
}
func revoke(id int64) kv.Command { return kv.Command{LeaseRevoke: &kv.LeaseRevokeRequest{ID: id}} }

func keep(token, after uint64) kv.Command {
	return kv.Command{KeepLeases: &kv.KeepLeasesRequest{Member: 1, Token: token, After: after}}
}

func asRoot(c kv.Command) kv.Command {
	c.Caller = &auth.Caller{User: auth.Root, Revision: 3}
	return c
}

func authChange(op auth.Op) kv.Command {
	return asRoot(kv.Command{Auth: &auth.Change{Op: op, User: auth.Root, Role: auth.Root, NoPassword: true}})
}

var put = kv.Command{Put: &kv.PutRequest{Key: []byte("k")}}

func (r *replica) randomCommand(random *rand.Rand) kv.Command {
	id := 1 + random.Int64N(3)
	commands := []kv.Command{
		put, grant(id, 1+random.Int64N(9)), asRoot(grant(id, 10)), revoke(id), asRoot(revoke(id)),
		keep(random.Uint64(), r.truth.Keeper().Token), authChange(auth.Enable + auth.Op(random.IntN(2))),
		{Alarm: &kv.AlarmRequest{Alarm: kv.Alarm{Type: kv.AlarmNoSpace, Member: 1}, Off: random.IntN(3) > 0}},
	}
	return commands[random.IntN(len(commands))]
}

func (r *replica) step(random *rand.Rand) {
	between := func(low, high int) int { return low + random.IntN(high-low+1) }
	switch n := random.IntN(20); {
	case n < 10:
		r.append(r.randomCommand(random))
	case n < 15:
		r.commit(between(r.committed, len(r.log)))
	case n < 18:
		r.apply(between(r.applied, r.committed))
	case n < 19:
		r.log = r.log[:between(r.committed, len(r.log))]
		r.observer.Truncate(balsa.Index(len(r.log) + 1))
	default: // an entry that the observer does not see
		r.log = append(r.log, r.randomCommand(random))
	}
}

// TestCommittedMatchesTheLog: whatever Committed claims to know is true at the commit index.
func TestCommittedMatchesTheLog(t *testing.T) {
	for seed := range uint64(100) {
		r, random := newReplica(), rand.New(rand.NewPCG(seed, 0))
		for _, op := range []auth.Op{auth.UserAdd, auth.RoleAdd, auth.UserGrantRole} {
			r.append(authChange(op))
		}
		r.commit(len(r.log))
		var keepers []kv.Keeper
		for range 300 {
			r.step(random)
			r.check(t, seed)
			keepers = slices.Compact(append(keepers, r.Keeper()))
			if slices.Index(keepers, r.Keeper()) != len(keepers)-1 {
				t.Fatalf("seed %d: the lessor has gone back: %v", seed, keepers)
			}
		}
	}
}

func (r *replica) check(t *testing.T, seed uint64) {
	for id := range int64(4) {
		want, _ := r.truth.Lease(id)
		if got := r.TTL(id); got != TTLNotYet && got != want.TTL {
			t.Fatalf("seed %d: lease %d has TTL %d, want %d", seed, id, got, want.TTL)
		}
	}
	switch {
	case r.Backlog.Covers(balsa.Index(r.committed + 1)):
		t.Fatalf("seed %d: an uncommitted entry is covered", seed)
	case !r.Backlog.Covers(balsa.Index(r.committed)):
	case r.Keeper() != r.truth.Keeper():
		t.Fatalf("seed %d: the lessor is %v, want %v", seed, r.Keeper(), r.truth.Keeper())
	case r.truth.Auth().Enabled() && !r.Auth().Enabled():
		t.Fatalf("seed %d: the store does not know that authentication is on", seed)
	}
}

// TestConfirms renews lease 1 with token 7, behind unapplied commands.
func TestConfirms(t *testing.T) {
	for name, c := range map[string]struct {
		unapplied []kv.Command
		want      bool
	}{
		"many puts":         {slices.Repeat([]kv.Command{asRoot(put)}, commandsMax+1), true},
		"other leases":      {[]kv.Command{grant(2, 5), revoke(2)}, true},
		"a new user":        {[]kv.Command{authChange(auth.UserAdd)}, true},
		"a rejected lessor": {[]kv.Command{keep(8, 0)}, true},
		"a new lessor":      {[]kv.Command{keep(8, 7)}, false},
		"its revocation":    {[]kv.Command{revoke(1)}, false},
		"auth enabled":      {[]kv.Command{authChange(auth.Enable)}, false},
		"a full backlog":    {append(slices.Repeat([]kv.Command{revoke(2)}, commandsMax), revoke(1)), false},
	} {
		r := newReplica()
		for _, command := range append([]kv.Command{grant(1, 5), keep(7, 0)}, c.unapplied...) {
			r.append(command)
		}
		r.commit(2)
		r.apply(2)
		r.commit(len(r.log))
		if got := r.Confirms(Result{Token: 7, TTL: 5}, 1); got != c.want {
			t.Errorf("%s: confirmed is %v", name, got)
		}
	}
}

func TestOnlyTheLessorRenewsAnUnappliedGrant(t *testing.T) {
	r := newReplica()
	r.append(grant(1, 5))
	r.append(keep(7, 0))
	r.commit(2)
	for own, want := range map[uint64]bool{7: true, 8: false, 0: false} {
		if result := r.NotFound(1, 7, own); r.Confirms(result, 1) != want {
			t.Errorf("the member with token %d returns %+v", own, result)
		}
	}
}

func TestObservingAWriteDoesNotAllocate(t *testing.T) {
	r, i := newReplica(), balsa.Index(0)
	encoded, _ := asRoot(put).AppendBinary(nil)
	allocations := testing.AllocsPerRun(100, func() {
		i++
		r.observer.Append(i, encoded)
		r.observer.Advance(i, i-1)
	})
	if allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}

// TestLessorAfterAnUnknownEntry: that entry has already replaced the token that the next one names.
func TestLessorAfterAnUnknownEntry(t *testing.T) {
	r := newReplica()
	r.log = append(r.log, keep(7, 0))
	r.append(keep(8, 0))
	r.commit(2)
	if got := r.Keeper(); got.Token != 0 {
		t.Errorf("the lessor is %v", got)
	}
}
