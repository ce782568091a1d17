package lease

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/kv"
)

// alone is a Lessor whose member applies what it proposes when the test says so.
type alone struct {
	*Lessor
	t     testing.TB
	store *kv.Store
	clock time.Duration
	term  uint64
	open  []*Proposal // that have no outcome yet
	most  int         // that were open at once
	ended int         // leases, by their time
}

func newAlone(t testing.TB, ttl int64, leases int) *alone {
	a := &alone{t: t, store: kv.New(), term: 1}
	a.Lessor = New(Config{Member: 1, Rand: rand.New(rand.NewPCG(1, 1))}, a.store)
	for id := range leases {
		a.do(kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: int64(id) + 1, TTL: ttl}})
	}
	a.pass(time.Second)
	a.commit()
	return a
}

func (a *alone) do(c kv.Command) {
	if r := apply(a.store, 1, c); r.Err != nil {
		a.t.Fatal(r.Err)
	}
}

// pass lets time pass, in ticks.
func (a *alone) pass(d time.Duration) {
	for ; d > 0; d -= 100 * time.Millisecond {
		a.clock += 100 * time.Millisecond
		a.Tick(a.clock, a.term)
		a.take()
	}
}

// take does what the Lessor asks for, except proposals.
func (a *alone) take() (answered []*Renewal) {
	e := a.Effects()
	a.open = append(a.open, e.Proposals...)
	a.most = max(a.most, len(a.open))
	if e.Read {
		a.ReadEnded(a.clock, nil)
		return append(e.Answered, a.take()...)
	}
	return e.Answered
}

// commit applies what was proposed, and what is proposed because of that.
func (a *alone) commit() {
	for len(a.open) > 0 {
		p := a.open[0]
		a.open = a.open[1:]
		if apply(a.store, 1, p.Command).Err == nil && p.Command.LeaseRevoke != nil {
			a.ended++
		}
		a.Ended(a.clock, p)
		a.take()
	}
}

func (a *alone) renew(id int64) error {
	r := &Renewal{ID: id}
	a.Renew(a.clock, r)
	if answered := a.take(); len(answered) != 1 || answered[0] != r {
		a.t.Fatalf("the renewal of lease %d has %d answers", id, len(answered))
	}
	return r.Err
}

// TestManyLeasesEndAtOnce: many leases that end at the same time must not fill the log. Renewals of other leases,
// and of these before it is their turn, must not wait for them.
func TestManyLeasesEndAtOnce(t *testing.T) {
	const leases = 5000
	a := newAlone(t, 10, leases)
	a.pass(12 * time.Second)
	ending := make(map[int64]bool)
	for _, p := range a.open {
		ending[p.Command.LeaseRevoke.ID] = true
	}
	if len(ending) != endingMax {
		t.Fatalf("%d leases are being ended, and %d may be", len(ending), endingMax)
	}
	for id := int64(1); id <= leases; id++ {
		if err := a.renew(id); (err == ErrNotYet) != ending[id] || err != nil && err != ErrNotYet {
			t.Fatalf("lease %d is being ended: %v; its renewal is answered with %v", id, ending[id], err)
		}
	}
	if a.commit(); a.ended != endingMax {
		t.Fatalf("%d have ended, and the others were renewed", a.ended)
	}
	a.pass(12 * time.Second)
	a.commit()
	if a.ended != leases || a.Leases() > 0 || a.most > endingMax {
		t.Errorf("%d have ended, the time of %d is still counted; %d proposals were open at once",
			a.ended, a.Leases(), a.most)
	}
}

// TestRenewalOfAnEndingLease: a proposal to end a lease may be committed whatever happens. So the lease's holder
// gets no response before the outcome is known.
func TestRenewalOfAnEndingLease(t *testing.T) {
	a := newAlone(t, 2, 1)
	a.pass(3 * time.Second)
	if err := a.renew(1); err != ErrNotYet {
		t.Fatalf("while the outcome is open the answer is %v", err)
	}
	a.commit()
	if err := a.renew(1); err != kv.ErrLeaseNotFound {
		t.Errorf("when it has ended the answer is %v", err)
	}
}

// TestLostProposalsAreRepeated: a lease whose time is over while there is no majority ends when there is one
// again.
func TestLostProposalsAreRepeated(t *testing.T) {
	a := newAlone(t, 2, 1)
	a.pass(3 * time.Second)
	for range 3 {
		if len(a.open) != 1 {
			t.Fatalf("%d proposals are open", len(a.open))
		}
		lost := a.open[0]
		a.open = nil
		a.Ended(a.clock, lost)
		a.pass(2 * time.Second)
	}
	if a.commit(); a.ended != 1 {
		t.Error("the lease has not ended")
	}
}

// TestNothingIsRepeatedAtOnce: a member that is closed or overloaded rejects proposals at once. They must not be
// repeated at once.
func TestNothingIsRepeatedAtOnce(t *testing.T) {
	a := newAlone(t, 2, 1)
	// To become the primary in the next term, and to end the lease.
	for _, d := range []time.Duration{0, 3 * time.Second} {
		a.term = 2
		a.pass(d + 100*time.Millisecond)
		if len(a.open) != 1 {
			t.Fatalf("%d proposals are open", len(a.open))
		}
		a.Ended(a.clock, a.open[0])
		if again := a.Effects().Proposals; len(again) > 0 {
			t.Errorf("%+v is proposed when the last one has just failed", again[0].Command)
		}
		a.open = nil
		a.pass(time.Second)
		a.commit()
	}
}

// TestNewLeaderGivesFullTime: a new leader gives all leases their full time, also if it has led before, because
// clients may have reached no member meanwhile. While it does not lead, it ends no lease.
func TestNewLeaderGivesFullTime(t *testing.T) {
	a := newAlone(t, 10, 1)
	first := a.store.Keeper()
	a.pass(9 * time.Second)
	a.term = 0
	a.pass(time.Minute)
	if len(a.open) > 0 {
		t.Fatalf("a member that does not lead proposes %+v", a.open[0].Command)
	}
	a.term = 3
	a.pass(time.Second)
	a.commit()
	if now := a.store.Keeper(); now == first || now.Member != 1 || a.ended > 0 {
		t.Fatalf("the keeper was %v, and is %v; %d leases have ended", first, now, a.ended)
	}
	if a.pass(9 * time.Second); len(a.open) > 0 {
		t.Fatalf("the lease ends after 9 of its 10 s: %+v", a.open[0].Command)
	}
	a.pass(2 * time.Second)
	if a.commit(); a.ended != 1 {
		t.Error("it has not ended after 11 s")
	}
}

// TestDeposedKeeper: what an earlier primary has proposed may still be committed. It takes nothing from clients
// that renew at the next primary.
func TestDeposedKeeper(t *testing.T) {
	a := newAlone(t, 2, 1)
	a.pass(3 * time.Second)
	late := a.open[0].Command // to end the lease
	next := &alone{t: t, store: a.store, term: 2}
	next.Lessor = New(Config{Member: 2, Rand: rand.New(rand.NewPCG(2, 2))}, a.store)
	next.pass(time.Second)
	next.commit()
	if err := next.renew(1); err != nil {
		t.Fatal(err)
	}
	if r := apply(a.store, 1, late); r.Err != kv.ErrNotKeeper {
		t.Errorf("a lease that was renewed is ended: %v", r.Err)
	}
	if a.pass(100 * time.Millisecond); a.Leases() > 0 {
		t.Error("the first keeper has not seen that there is another one")
	}
	if err := a.renew(1); err != ErrNotYet {
		t.Errorf("the first keeper answers a renewal with %v", err)
	}
}

// TestGrantedAnew: a proposal to end a lease does not end the next lease with the same id.
func TestGrantedAnew(t *testing.T) {
	a := newAlone(t, 2, 1)
	a.pass(3 * time.Second)
	a.do(kv.Command{LeaseRevoke: &kv.LeaseRevokeRequest{ID: 1}})
	a.do(kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: 1, TTL: 5}})
	if a.commit(); a.ended > 0 {
		t.Fatal("it has ended as soon as it was granted")
	}
	if a.pass(4 * time.Second); len(a.open) > 0 {
		t.Errorf("it has 5 s to live, and ends after 4: %+v", a.open[0].Command)
	}
	a.pass(2 * time.Second)
	if a.commit(); a.ended != 1 {
		t.Error("it has not ended after 6 s")
	}
}

// TestStoppedProcess: when a stopped process goes on, it has not heard yet of the renewals that came meanwhile.
func TestStoppedProcess(t *testing.T) {
	a := newAlone(t, 2, 1)
	a.pass(1900 * time.Millisecond)
	a.clock += time.Minute
	a.pass(100 * time.Millisecond)
	if err := a.renew(1); err != nil || len(a.open) > 0 {
		t.Errorf("the lease is not renewed: %v, and %d proposals are open", err, len(a.open))
	}
}

// TestRevokedLeasesAreForgotten: a client that grants and revokes leases of a day must not fill the memory of the
// primary.
func TestRevokedLeasesAreForgotten(t *testing.T) {
	a := newAlone(t, 86400, 1)
	for id := int64(2); id < 20000; id++ {
		a.do(kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: id, TTL: 86400}})
		a.pass(100 * time.Millisecond)
		a.do(kv.Command{LeaseRevoke: &kv.LeaseRevokeRequest{ID: id}})
	}
	if a.pass(time.Second); a.Leases() > 2*sweepMin || len(a.due) > 2*sweepMin {
		t.Errorf("the time of %d leases is counted, and there is one", a.Leases())
	}
}

// TestRenewalsAreBounded: while there is no majority no read ends, and clients go on asking.
func TestRenewalsAreBounded(t *testing.T) {
	a := newAlone(t, 10, 1)
	renewals := make([]*Renewal, renewalsMax+1)
	for i := range renewals {
		renewals[i] = &Renewal{ID: 1}
	}
	a.Renew(a.clock, renewals...)
	if e := a.Effects(); len(e.Answered) != 1 || !errors.Is(e.Answered[0].Err, ErrOverloaded) {
		t.Fatalf("%d are refused", len(e.Answered))
	}
	a.ReadEnded(a.clock, errors.New("no leader"))
	if e := a.Effects(); len(e.Answered) != renewalsMax {
		t.Errorf("%d have ended with their read", len(e.Answered))
	}
	if err := a.renew(1); err != nil {
		t.Errorf("there is no room again: %v", err)
	}
}

// TestNothingToKeep: a cluster without leases writes nothing about them, and can still say that there are none.
func TestNothingToKeep(t *testing.T) {
	a := newAlone(t, 0, 0)
	if a.pass(time.Minute); a.most > 0 {
		t.Error("there are no leases, and it has proposed something")
	}
	if err := a.renew(1); err != kv.ErrLeaseNotFound {
		t.Errorf("of a lease that never was it says %v", err)
	}
}

// BenchmarkKeepalives is a second of 100,000 leases of 60 s that are renewed every 20 s: 5,000 renewals and 10 ticks.
func BenchmarkKeepalives(b *testing.B) {
	const leases, every = 100_000, 20
	a := newAlone(b, 60, leases)
	next := int64(0)
	b.ResetTimer()
	for b.Loop() {
		for range 10 {
			batch := make([]*Renewal, leases/every/10)
			for i := range batch {
				next = next%leases + 1
				batch[i] = &Renewal{ID: next}
			}
			a.Renew(a.clock, batch...)
			a.take()
			a.pass(100 * time.Millisecond)
		}
	}
	if a.commit(); a.ended > 0 {
		b.Errorf("%d leases have ended", a.ended)
	}
}
