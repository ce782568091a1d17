package lease

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// withoutBacklog is a Store that knows only the applied commands.
type withoutBacklog struct{ *kv.Store }

func (withoutBacklog) HasUnappliedGrant() bool { return false }

// harness runs a single Lessor, whose proposals are applied when the test says so.
type harness struct {
	*Lessor
	t            testing.TB
	store        *kv.Store
	clock        time.Duration
	term         uint64
	inFlight     []*Proposal // proposals in flight
	inFlightPeak int         // peak length of inFlight
	expired      int         // number of expired leases
}

func newHarness(t testing.TB, ttl int64, leases int) *harness {
	a := &harness{t: t, store: teststore.New(t), term: 1}
	a.Lessor = New(Config{Member: 1, Rand: rand.New(rand.NewPCG(1, 1))}, withoutBacklog{a.store})
	for id := range leases {
		a.do(kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: int64(id) + 1, TTL: ttl}})
	}
	a.elapse(time.Second)
	a.commit()
	return a
}

func (a *harness) do(c kv.Command) {
	if r := apply(a.store, 0, c); r.Err != nil {
		a.t.Fatal(r.Err)
	}
}

// elapse advances the clock, in ticks.
func (a *harness) elapse(d time.Duration) {
	for ; d > 0; d -= 100 * time.Millisecond {
		a.clock += 100 * time.Millisecond
		a.Tick(a.clock, a.term)
		a.runEffects()
	}
}

// runEffects carries out the Lessor's effects, except proposals.
func (a *harness) runEffects() (completed []*Renewal) {
	e := a.Effects()
	a.inFlight = append(a.inFlight, e.Proposals...)
	a.inFlightPeak = max(a.inFlightPeak, len(a.inFlight))
	if e.Read {
		a.ReadEnded(a.clock, nil)
		return append(e.Answered, a.runEffects()...)
	}
	return e.Answered
}

// commit applies what was proposed, and what is proposed because of that.
func (a *harness) commit() {
	for len(a.inFlight) > 0 {
		p := a.inFlight[0]
		a.inFlight = a.inFlight[1:]
		if apply(a.store, 0, p.Command).Err == nil && p.Command.LeaseRevoke != nil {
			a.expired++
		}
		a.Ended(a.clock, p)
		a.runEffects()
	}
}

func (a *harness) renew(id int64) error {
	r := &Renewal{ID: id}
	a.Renew(a.clock, r)
	if completed := a.runEffects(); len(completed) != 1 || completed[0] != r {
		a.t.Fatalf("the renewal of lease %d has %d responses", id, len(completed))
	}
	return r.Err
}

// TestManyLeasesEndAtOnce: many leases that expire at the same time must not flood the log. Renewals of other leases,
// and of expired ones that are not being revoked yet, must not wait for them.
func TestManyLeasesEndAtOnce(t *testing.T) {
	const leases = 5000
	a := newHarness(t, 10, leases)
	a.elapse(12 * time.Second)
	ending := make(map[int64]bool)
	for _, p := range a.inFlight {
		ending[p.Command.LeaseRevoke.ID] = true
	}
	if len(ending) != revokingMax {
		t.Fatalf("%d leases are being revoked; the limit is %d", len(ending), revokingMax)
	}
	for id := int64(1); id <= leases; id++ {
		if err := a.renew(id); (err == ErrNotYet) != ending[id] || err != nil && err != ErrNotYet {
			t.Fatalf("lease %d is being revoked: %v; its renewal returns %v", id, ending[id], err)
		}
	}
	if a.commit(); a.expired != revokingMax {
		t.Fatalf("%d have expired, and the others were renewed", a.expired)
	}
	a.elapse(12 * time.Second)
	a.commit()
	if a.expired != leases || a.Leases() > 0 || a.inFlightPeak > revokingMax {
		t.Errorf("%d have expired, %d are still tracked; %d proposals were in flight at once",
			a.expired, a.Leases(), a.inFlightPeak)
	}
}

// TestRenewalOfAnEndingLease: a proposed revocation may be committed whatever happens. So the lease's holder gets no
// definite response before the outcome is known.
func TestRenewalOfAnEndingLease(t *testing.T) {
	a := newHarness(t, 2, 1)
	a.elapse(3 * time.Second)
	if err := a.renew(1); err != ErrNotYet {
		t.Fatalf("while the revocation is in flight, the renewal returns %v", err)
	}
	a.commit()
	if err := a.renew(1); err != kv.ErrLeaseNotFound {
		t.Errorf("after the revocation, the renewal returns %v", err)
	}
}

// TestLostProposalsAreRepeated: a lease that expires while there is no quorum is revoked once there is one again.
func TestLostProposalsAreRepeated(t *testing.T) {
	a := newHarness(t, 2, 1)
	a.elapse(3 * time.Second)
	for range 3 {
		if len(a.inFlight) != 1 {
			t.Fatalf("%d proposals are open", len(a.inFlight))
		}
		lost := a.inFlight[0]
		a.inFlight = nil
		a.Ended(a.clock, lost)
		a.elapse(2 * time.Second)
	}
	if a.commit(); a.expired != 1 {
		t.Error("the lease has not expired")
	}
}

// TestNothingIsRepeatedAtOnce: a member that is closed or overloaded rejects proposals immediately. They must not be
// retried in a busy loop.
func TestNothingIsRepeatedAtOnce(t *testing.T) {
	a := newHarness(t, 2, 1)
	// One proposal to become the primary in the next term, and one to revoke the lease.
	for _, d := range []time.Duration{0, 3 * time.Second} {
		a.term = 2
		a.elapse(d + 100*time.Millisecond)
		if len(a.inFlight) != 1 {
			t.Fatalf("%d proposals are open", len(a.inFlight))
		}
		a.Ended(a.clock, a.inFlight[0])
		if again := a.Effects().Proposals; len(again) > 0 {
			t.Errorf("%+v is proposed when the last one has just failed", again[0].Command)
		}
		a.inFlight = nil
		a.elapse(time.Second)
		a.commit()
	}
}

// TestNewLeaderGivesFullTime: a new leader resets all leases to their full TTL, even if it has led before, because
// clients may have reached no member meanwhile. While it does not lead, it expires no lease.
func TestNewLeaderGivesFullTime(t *testing.T) {
	a := newHarness(t, 10, 1)
	first := a.store.Keeper()
	a.elapse(9 * time.Second)
	a.term = 0
	a.elapse(time.Minute)
	if len(a.inFlight) > 0 {
		t.Fatalf("a member that does not lead proposes %+v", a.inFlight[0].Command)
	}
	a.term = 3
	a.elapse(time.Second)
	a.commit()
	if now := a.store.Keeper(); now == first || now.Member != 1 || a.expired > 0 {
		t.Fatalf("the primary was %v, and is %v; %d leases have expired", first, now, a.expired)
	}
	if a.elapse(9 * time.Second); len(a.inFlight) > 0 {
		t.Fatalf("the lease expires after 9 of its 10 s: %+v", a.inFlight[0].Command)
	}
	a.elapse(2 * time.Second)
	if a.commit(); a.expired != 1 {
		t.Error("the lease has not expired after 11 s")
	}
}

// TestDeposedPrimary: a deposed primary's proposal may still be committed. It does not revoke the leases of clients
// that renew at the next primary.
func TestDeposedPrimary(t *testing.T) {
	a := newHarness(t, 2, 1)
	a.elapse(3 * time.Second)
	late := a.inFlight[0].Command // revokes the lease
	next := &harness{t: t, store: a.store, term: 2}
	next.Lessor = New(Config{Member: 2, Rand: rand.New(rand.NewPCG(2, 2))}, withoutBacklog{a.store})
	next.elapse(time.Second)
	next.commit()
	if err := next.renew(1); err != nil {
		t.Fatal(err)
	}
	if r := apply(a.store, 0, late); r.Err != kv.ErrNotKeeper {
		t.Errorf("a lease that was renewed is revoked: %v", r.Err)
	}
	if a.elapse(100 * time.Millisecond); a.Leases() > 0 {
		t.Error("the first primary has not noticed that it was replaced")
	}
	if err := a.renew(1); err != ErrNotYet {
		t.Errorf("a renewal at the first primary returns %v", err)
	}
}

// TestGrantedAnew: a proposal to revoke a lease does not revoke a later lease with the same ID.
func TestGrantedAnew(t *testing.T) {
	a := newHarness(t, 2, 1)
	a.elapse(3 * time.Second)
	a.do(kv.Command{LeaseRevoke: &kv.LeaseRevokeRequest{ID: 1}})
	a.do(kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: 1, TTL: 5}})
	if a.commit(); a.expired > 0 {
		t.Fatal("the lease has expired as soon as it was granted")
	}
	if a.elapse(4 * time.Second); len(a.inFlight) > 0 {
		t.Errorf("the lease has a TTL of 5 s, but expires after 4: %+v", a.inFlight[0].Command)
	}
	a.elapse(2 * time.Second)
	if a.commit(); a.expired != 1 {
		t.Error("the lease has not expired after 6 s")
	}
}

// TestStoppedProcess: when a paused process resumes, it has not yet seen the renewals that arrived meanwhile.
func TestStoppedProcess(t *testing.T) {
	a := newHarness(t, 2, 1)
	a.elapse(1900 * time.Millisecond)
	a.clock += time.Minute
	a.elapse(100 * time.Millisecond)
	if err := a.renew(1); err != nil || len(a.inFlight) > 0 {
		t.Errorf("the lease is not renewed: %v, and %d proposals are in flight", err, len(a.inFlight))
	}
}

// TestRevokedLeasesAreForgotten: a client that grants and revokes leases with a TTL of a day must not exhaust the
// primary's memory.
func TestRevokedLeasesAreForgotten(t *testing.T) {
	a := newHarness(t, 86400, 1)
	for id := int64(2); id < 20000; id++ {
		a.do(kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: id, TTL: 86400}})
		a.elapse(100 * time.Millisecond)
		a.do(kv.Command{LeaseRevoke: &kv.LeaseRevokeRequest{ID: id}})
	}
	if a.elapse(time.Second); a.Leases() > 2*sweepMin || len(a.due) > 2*sweepMin {
		t.Errorf("%d leases are tracked, but only one exists", a.Leases())
	}
}

// TestRenewalsAreBounded: while there is no quorum no read finishes, and clients keep sending renewals.
func TestRenewalsAreBounded(t *testing.T) {
	a := newHarness(t, 10, 1)
	renewals := make([]*Renewal, renewalsMax+1)
	for i := range renewals {
		renewals[i] = &Renewal{ID: 1}
	}
	a.Renew(a.clock, renewals...)
	if e := a.Effects(); len(e.Answered) != 1 || !errors.Is(e.Answered[0].Err, ErrOverloaded) {
		t.Fatalf("%d renewals are rejected", len(e.Answered))
	}
	a.ReadEnded(a.clock, errors.New("no leader"))
	if e := a.Effects(); len(e.Answered) != renewalsMax {
		t.Errorf("%d renewals completed with their read", len(e.Answered))
	}
	if err := a.renew(1); err != nil {
		t.Errorf("a renewal still fails after the queue has drained: %v", err)
	}
}

// TestNothingToKeep: a cluster without leases proposes nothing for them, and can still report that a lease does not
// exist.
func TestNothingToKeep(t *testing.T) {
	a := newHarness(t, 0, 0)
	if a.elapse(time.Minute); a.inFlightPeak > 0 {
		t.Error("there are no leases, and it has proposed something")
	}
	if err := a.renew(1); err != kv.ErrLeaseNotFound {
		t.Errorf("renewing an unknown lease returns %v", err)
	}
}

// BenchmarkKeepalives is a second of 100,000 leases of 60 s that are renewed every 20 s: 5,000 renewals and 10 ticks.
func BenchmarkKeepalives(b *testing.B) {
	const leases, every = 100_000, 20
	a := newHarness(b, 60, leases)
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
			a.runEffects()
			a.elapse(100 * time.Millisecond)
		}
	}
	if a.commit(); a.expired > 0 {
		b.Errorf("%d leases have ended", a.expired)
	}
}

// TestSlowTakeover: the proposal to become the primary commits after it has timed out and been retried.
func TestSlowTakeover(t *testing.T) {
	a := newHarness(t, 10, 1)
	a.term++
	a.elapse(time.Second)
	first := a.inFlight[0]
	a.inFlight = nil
	a.Ended(a.clock, first)
	a.elapse(time.Second)
	a.do(first.Command)
	a.commit()
	if err := a.renew(1); err != nil {
		t.Errorf("the renewal returns %v", err)
	}

	token := a.store.Keeper().Token
	a.do(kv.Command{KeepLeases: &kv.KeepLeasesRequest{Member: 2, Token: 2, After: token}})
	a.elapse(time.Second)
	a.commit()
	if got := a.store.Keeper(); got.Member != 1 || got.Token == token {
		t.Errorf("after token %d was replaced, the primary is %v", token, got)
	}
}
