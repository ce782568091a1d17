package lease

import (
	"math/rand/v2"
	"time"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Store is the lease state that a Lessor reads. renewal.Committed implements it.
type Store interface {
	Lease(id int64) (kv.Lease, bool)
	LeasesAfter(grant uint64, n int) []kv.Lease
	CountLeases() int64
	Keeper() kv.Keeper
	// HasUnappliedGrant reports whether a grant is committed, but may be missing from the leases.
	HasUnappliedGrant() bool
}

// Config configures a Lessor. Member and Rand are required.
type Config struct {
	Member uint64
	// Rand generates the fencing tokens. It must be seeded differently for each member and each start.
	Rand *rand.Rand
	// ClockDrift is the maximum relative difference between the rates of two clocks. 0.05 means that while one clock
	// measures 100 s, no other measures more than 105 s.
	ClockDrift float64
}

const (
	// stepMax caps the time that counts between two inputs.
	stepMax = 250 * time.Millisecond
	// grantsPerRead is how many leases are read from the store at once, because the store is locked meanwhile.
	// grantsPerTick is how many are loaded between two responses.
	grantsPerRead, grantsPerTick = 512, 1 << 16
	// revokingMax bounds the revocations in flight, so that clients' proposals do not queue behind thousands of them.
	revokingMax = 128
	// revokeRetryDelay is the delay before a revocation that had no effect is retried. It may have been rejected
	// immediately.
	revokeRetryDelay = 100 * time.Millisecond
	// renewalsMax bounds the pending renewals. Further ones fail with ErrOverloaded.
	renewalsMax = 1 << 17
)

// Lessor tracks and expires leases on one member. Its owner calls one method at a time, and Effects after each call, or
// after several.
type Lessor struct {
	config Config
	store  Store

	clock time.Duration // the owner's clock reading at the last call
	now   time.Duration // elapsed time, with each step capped at stepMax
	term  uint64        // the term in which this member leads; 0 while it does not lead

	tenure    tenure // its latest tenure; the store determines whether it is still current
	proposed  tenure // the tenure that it last proposed
	replaces  uint64 // the token that proposed replaces
	proposing bool   // that proposal is in flight

	// The fields below are specific to tenure.
	leases   map[int64]*lease
	due      queue  // the tracked leases, and some that are already revoked
	seen     uint64 // the last grant number that is tracked
	sweepAt  int    // the length of due that triggers a sweep
	revoking int    // revocations in flight, including those of earlier tenures

	// A renewal waits first in next, and then in reading.
	next    []*Renewal // for the next read
	reading []*Renewal // for the read in flight

	effects Effects
}

// tenure is one period as the primary lessor, identified by its fencing token.
type tenure struct {
	token uint64 // 0: not the primary
	term  uint64 // the Raft term in which this member proposed it
}

// Effects is the work that the owner must carry out.
type Effects struct {
	// Proposals are commands to propose concurrently. Call Lessor.Ended when each of them has finished.
	Proposals []*Proposal
	// Read requests a linearizable read that starts now. Call Lessor.ReadEnded when it has finished.
	Read bool
	// Answered are the completed renewals, whose responses are ready.
	Answered []*Renewal
}

// Proposal is a command that a Lessor has proposed.
type Proposal struct {
	Command kv.Command

	lease *lease // the lease to revoke; nil: the command makes this member the primary
}

// New returns the Lessor of a process that has just started.
func New(config Config, store Store) *Lessor {
	l := &Lessor{config: config, store: store}
	l.setTenure(tenure{})
	return l
}

// Effects returns and clears the effects that have accumulated since the last call.
func (l *Lessor) Effects() Effects {
	e := l.effects
	l.effects = Effects{}
	return e
}

// Tick is called about ten times a second. term is the one in which this member leads, 0 if it does not lead.
func (l *Lessor) Tick(clock time.Duration, term uint64) {
	l.advance(clock)
	l.term = term
	l.poll()
	l.propose()
}

// Ended reports that a proposal has finished, whether its outcome is known or not. The store shows the outcome: if the
// command has taken effect, this member has applied it by now.
func (l *Lessor) Ended(clock time.Duration, p *Proposal) {
	l.advance(clock)
	if p.lease == nil {
		l.proposing = false
		l.poll()
		return
	}
	l.revoking--
	l.onRevokeDone(p.lease)
	l.revokeExpired()
}

// Leases returns how many leases this member tracks. It is 0 unless the member is the primary lessor.
func (l *Lessor) Leases() int { return len(l.leases) }

func (l *Lessor) advance(clock time.Duration) {
	l.now += min(max(0, clock-l.clock), stepMax)
	l.clock = clock
}

// poll updates the primary status from the store. On the primary, it also tracks new leases and revokes expired ones.
func (l *Lessor) poll() {
	switch primary := l.store.Keeper(); {
	case primary.Token == 0:
	case primary.Token == l.proposed.token && l.proposed != l.tenure:
		l.setTenure(l.proposed)
	case primary.Token != l.tenure.token && l.tenure.token != 0:
		l.setTenure(tenure{})
	}
	if l.isPrimary() {
		l.trackGrants()
		l.revokeExpired()
	}
}

// isPrimary reports whether the store names this member as the primary lessor. Tokens are never reused, so it has then
// been the primary continuously since its tenure started.
func (l *Lessor) isPrimary() bool {
	return l.tenure.token != 0 && l.store.Keeper().Token == l.tenure.token
}

// setTenure promotes this member to primary lessor, or demotes it if s is zero. It resets all leases to their full TTL.
func (l *Lessor) setTenure(s tenure) {
	l.tenure = s
	l.leases, l.due, l.seen, l.sweepAt = make(map[int64]*lease), nil, 0, sweepMin
}

// propose proposes to make this member the primary, if there are leases, it leads, and it has not become the primary in
// this term. Only Tick calls it, so that a proposal that fails immediately is not retried in a busy loop.
func (l *Lessor) propose() {
	if l.term == 0 || l.proposing || l.tenure.term == l.term && l.isPrimary() || !l.hasLeases() {
		return
	}
	// A retry keeps its token. If a commit takes longer than the owner waits, no token would otherwise be recognized.
	current := l.store.Keeper().Token
	//mutant:false 1 lessor-retries-with-a-new-token
	//mutant:true 2 lessor-reuses-a-replaced-token
	isRetry := l.proposed.term == l.term && l.replaces == current
	if !isRetry {
		l.proposed, l.replaces = tenure{token: l.newToken(), term: l.term}, current
	}
	l.proposing = true
	l.effects.Proposals = append(l.effects.Proposals, &Proposal{Command: kv.Command{KeepLeases: &kv.KeepLeasesRequest{
		Member: l.config.Member, Token: l.proposed.token, After: current,
	}}})
}

// hasLeases includes unapplied grants, which a new leader could otherwise not renew while its applier is stalled.
func (l *Lessor) hasLeases() bool {
	return len(l.store.LeasesAfter(0, 1)) > 0 || l.store.HasUnappliedGrant()
}

func (l *Lessor) newToken() uint64 {
	for {
		if token := l.config.Rand.Uint64(); token != 0 {
			return token
		}
	}
}
