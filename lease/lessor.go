package lease

import (
	"math/rand/v2"
	"time"

	"github.com/balsa-raft/balsa/kv"
)

// Store is what a Lessor sees of the replicated state, as this member has applied it. A *kv.Store is one.
type Store interface {
	Lease(id int64) (kv.Lease, bool)
	LeasesAfter(grant uint64, n int) []kv.Lease
	Keeper() kv.Keeper
}

// Config says to which member a Lessor belongs. Member and Rand are required.
type Config struct {
	Member uint64
	// Rand makes the tokens. No two members, and no two starts of a member, may have the same.
	Rand *rand.Rand
	// ClockDrift is by how much two clocks differ in speed at most. 0.05 says that while one clock measures 100 s,
	// no other measures more than 105 s.
	ClockDrift float64
}

const (
	// stepMax is the most that counts of the time between two inputs.
	stepMax = 250 * time.Millisecond
	// grantsPerRead is how many leases are read from the store at once, because the store is locked meanwhile.
	// grantsPerTick is how many are loaded between two responses.
	grantsPerRead, grantsPerTick = 512, 1 << 16
	// endingMax is how many proposals to end a lease are in flight at once. So clients' proposals do not wait
	// after thousands of them.
	endingMax = 128
	// endAgain is the pause before a proposal that had no effect is repeated. It may have been rejected at once.
	endAgain = 100 * time.Millisecond
	// renewalsMax is how many renewals can wait.
	renewalsMax = 1 << 17
)

// Lessor is one member's part in the leases. Its owner calls one method at a time, and Effects after each call, or
// after several.
type Lessor struct {
	config Config
	store  Store

	clock time.Duration // what the owner's clock showed at the last call
	now   time.Duration // the time that has counted so far; never faster than clock
	term  uint64        // the term in which this member leads; 0 while it does not lead

	seat    seat // the last one that it had; the store says whether it still has it
	bid     seat // the last one that it proposed to have
	bidding bool // the outcome of bid is open

	// The fields below belong to seat.
	leases map[int64]*lease
	due    queue  // all of leases, and some that are gone
	seen   uint64 // the last grant that was taken in
	sweep  int    // how long due may become before it is searched for leases that are gone
	ending int    // how many proposals to end a lease are in flight, including those of earlier seats

	// Renewals wait in turn in next and reading.
	next    []*Renewal // for the next read
	reading []*Renewal // for the read in flight

	effects Effects
}

// seat is the right to keep the leases.
type seat struct {
	token uint64 // 0: no seat
	term  uint64 // the term in which this member led when it proposed to have the seat
}

// Effects is what the owner has to do.
type Effects struct {
	// Proposals are commands to propose concurrently. Call Lessor.Ended when each of them has ended.
	Proposals []*Proposal
	// Read asks for a linearizable read that starts now. Call Lessor.ReadEnded when it has ended.
	Read bool
	// Answered are the completed renewals, whose responses are ready.
	Answered []*Renewal
}

// Proposal is a command that a Lessor has proposed.
type Proposal struct {
	Command kv.Command

	lease *lease // the one to end; nil: the command makes this member the primary
}

// New returns the Lessor of a process that has just started.
func New(config Config, store Store) *Lessor {
	l := &Lessor{config: config, store: store}
	l.take(seat{})
	return l
}

// Effects returns what has to be done since the last call.
func (l *Lessor) Effects() Effects {
	e := l.effects
	l.effects = Effects{}
	return e
}

// Tick is called about ten times a second. term is the one in which this member leads, 0 if it does not lead.
func (l *Lessor) Tick(clock time.Duration, term uint64) {
	l.advance(clock)
	l.term = term
	l.look()
	l.propose()
}

// Ended takes in that a proposal has ended, whether its outcome is known or not. The store shows the outcome: if
// the command has taken effect, this member has applied it by now.
func (l *Lessor) Ended(clock time.Duration, p *Proposal) {
	l.advance(clock)
	if p.lease == nil {
		l.bidding = false
		l.look()
		return
	}
	l.ending--
	l.ended(p.lease)
	l.endDue()
}

// Leases returns how many leases this member tracks. It is 0 unless the member is the primary lessor.
func (l *Lessor) Leases() int { return len(l.leases) }

func (l *Lessor) advance(clock time.Duration) {
	l.now += min(max(0, clock-l.clock), stepMax)
	l.clock = clock
}

// look takes in what the store shows now, and does what is due.
func (l *Lessor) look() {
	switch keeper := l.store.Keeper(); {
	case keeper.Token == 0:
	case keeper.Token == l.bid.token && l.bid != l.seat:
		l.take(l.bid)
	case keeper.Token != l.seat.token && l.seat.token != 0:
		l.take(seat{})
	}
	if l.isPrimary() {
		l.takeIn()
		l.endDue()
	}
}

// isPrimary reports whether this member is the primary lessor in the state that the store shows. As no token comes
// back, it then was the primary in all states since it took the seat.
func (l *Lessor) isPrimary() bool {
	return l.seat.token != 0 && l.store.Keeper().Token == l.seat.token
}

// take promotes this member to primary lessor. From now on each lease has its full time again.
func (l *Lessor) take(s seat) {
	l.seat = s
	l.leases, l.due, l.seen, l.sweep = make(map[int64]*lease), nil, 0, sweepMin
}

// propose proposes to make this member the primary, if it leads and has not become the primary in this term. Without
// leases there is nothing to keep. Only Tick calls it, because what fails at once must not be repeated at once.
func (l *Lessor) propose() {
	if l.term == 0 || l.bidding || l.seat.term == l.term && l.isPrimary() || len(l.store.LeasesAfter(0, 1)) == 0 {
		return
	}
	l.bid, l.bidding = seat{token: l.draw(), term: l.term}, true
	l.effects.Proposals = append(l.effects.Proposals, &Proposal{Command: kv.Command{KeepLeases: &kv.KeepLeasesRequest{
		Member: l.config.Member, Token: l.bid.token, After: l.store.Keeper().Token,
	}}})
}

func (l *Lessor) draw() uint64 {
	for {
		if token := l.config.Rand.Uint64(); token != 0 {
			return token
		}
	}
}
