package lease

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/server/member/leases/renewal"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// These tests play the counterexamples of internal/dev/models/renewals.pml in which a lagging member renews lease 1.

// pair is two members with one log. The leader applies each entry at once, and the other when the test says so.
type pair struct {
	lagging, leader *harness
	committed       renewal.Committed // of lagging
	observer        host.LogObserver
	log             []kv.Command
	applied         int
}

func newPair(t *testing.T) *pair {
	p := &pair{
		lagging: &harness{t: t, store: teststore.New(t), term: 1},
		leader:  &harness{t: t, store: teststore.New(t), term: 2},
	}
	p.committed = renewal.Committed{AppliedStore: p.lagging.store, Backlog: &renewal.Backlog{}}
	p.observer = p.committed.Backlog.Observe(balsa.Linearizable)
	p.lagging.Lessor = New(Config{Member: 1, Rand: rand.New(rand.NewPCG(1, 1))}, p.committed)
	p.leader.Lessor = New(Config{Member: 2, Rand: rand.New(rand.NewPCG(2, 2))}, withoutBacklog{p.leader.store})
	p.commit(kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: 1, TTL: 2}})
	return p
}

func (p *pair) commit(c kv.Command) {
	p.leader.do(c)
	p.log = append(p.log, c)
	encoded, _ := c.AppendBinary(nil)
	p.observer.Append(balsa.Index(len(p.log)), encoded)
}

// learn reports the commit index to the lagging member.
func (p *pair) learn() { p.observer.Advance(balsa.Index(len(p.log)), balsa.Index(p.applied)) }

func (p *pair) catchUp() {
	for ; p.applied < len(p.log); p.applied++ {
		p.lagging.do(p.log[p.applied])
	}
	p.learn()
}

// takeOver makes a member the lessor.
func (p *pair) takeOver(a *harness) {
	a.elapse(time.Second)
	proposal := a.inFlight[0]
	a.inFlight = nil
	p.commit(proposal.Command)
	if a == p.lagging {
		p.catchUp()
	}
	a.Ended(a.clock, proposal)
}

// wantNoRenewal checks that a renewal is not confirmed, before or after its read index is applied, and that the lease
// then ends. It returns the unconfirmed TTL.
func (p *pair) wantNoRenewal(t *testing.T) int64 {
	t.Helper()
	result := p.lagging.renewUnconfirmed(p.lagging.clock, Renewal{ID: 1})
	p.learn()
	if p.committed.Confirms(result, 1) {
		t.Errorf("the backlog confirms %+v", result)
	}
	p.catchUp()
	if result.IsConfirmedBy(p.lagging.store, 1) {
		t.Errorf("the store confirms %+v", result)
	}
	p.leader.commit()
	if _, exists := p.leader.store.Lease(1); exists {
		t.Error("the lease has not ended")
	}
	return result.TTL
}

func TestDeposedLessorRenews(t *testing.T) {
	p := newPair(t)
	p.catchUp()
	p.takeOver(p.lagging)
	p.takeOver(p.leader)
	p.leader.elapse(3 * time.Second) // it proposes the revocation
	if p.wantNoRenewal(t) <= 0 {
		t.Error("the deposed lessor has not renewed the lease")
	}
}

func TestLessorRenewsARevokedLease(t *testing.T) {
	p := newPair(t)
	p.catchUp()
	p.takeOver(p.lagging)
	p.commit(kv.Command{LeaseRevoke: &kv.LeaseRevokeRequest{ID: 1}})
	if p.wantNoRenewal(t) <= 0 {
		t.Error("the lessor has not renewed the lease")
	}
}

// TestUnappliedGrantOfAnotherLessor: the lease is new to the lagging member, but its TTL has passed at the lessor.
func TestUnappliedGrantOfAnotherLessor(t *testing.T) {
	p := newPair(t)
	p.takeOver(p.leader)
	p.leader.elapse(3 * time.Second)
	p.learn()
	p.lagging.elapse(time.Second)
	p.wantNoRenewal(t)
}
