package lease

import (
	"time"

	"github.com/balsa-raft/balsa/kv"
)

// Renewal renews a lease, or asks how much time is left of it. Use it once.
type Renewal struct {
	ID   int64
	Look bool // do not renew it

	// These are set when the renewal has ended: the time to live for which the lease was granted, in seconds, and
	// how much of it is left, or why that is unknown. Err is kv.ErrLeaseNotFound if the lease is gone, or an error
	// of this package.
	TTL  int64
	Left time.Duration
	Err  error

	Owner any // the caller's

	asked time.Duration
}

// Renew takes in that clients renew leases, or ask for them. They may ask any member: ErrNotKeeper sends them to
// the leader.
func (l *Lessor) Renew(clock time.Duration, renewals ...*Renewal) {
	l.advance(clock)
	answers := l.term != 0 || l.isKeeper()
	for _, r := range renewals {
		r.asked = l.now
		switch {
		case !answers:
			l.answer(r, ErrNotKeeper)
		case len(l.next)+len(l.reading) >= renewalsMax:
			l.answer(r, ErrOverloaded)
		default:
			// The renewal is not confirmed yet. But the lease must not end while it is being renewed.
			if x := l.leases[r.ID]; x != nil && !x.ending && !r.Look {
				l.extend(x, r.asked)
			}
			l.next = append(l.next, r)
		}
	}
	l.read()
}

// read begins a read for all renewals that have come since the last read began.
func (l *Lessor) read() {
	if len(l.reading) == 0 && len(l.next) > 0 {
		l.next, l.reading = l.reading, l.next
		l.effects.Read = true
	}
}

// ReadEnded takes in that this member has applied everything that was committed when the read began. If err is not
// nil, that is unknown.
func (l *Lessor) ReadEnded(clock time.Duration, err error) {
	l.advance(clock)
	for _, r := range l.reading {
		//mutant:true lease-renewed-without-a-quorum
		if err == nil {
			l.answer(r, l.settle(r))
		} else {
			l.answer(r, err)
		}
	}
	clear(l.reading)
	l.reading = l.reading[:0]
	l.read()
}

// settle renews a lease for a client that asked before the last read began.
func (l *Lessor) settle(r *Renewal) error {
	g, ok := l.store.Lease(r.ID)
	// This member must have been the keeper when the lease existed. So isKeeper is asked after the store.
	keeper := l.isKeeper()
	switch {
	case !ok:
		return kv.ErrLeaseNotFound
	case !keeper && l.term == 0:
		return ErrNotKeeper
	case !keeper:
		return ErrNotYet
	}
	x := l.track(g)
	if !r.Look {
		//mutant:false expiring-lease-renewed
		if x.ending {
			return ErrNotYet
		}
		l.extend(x, r.asked)
	}
	r.TTL, r.Left = x.TTL, l.left(x)
	return nil
}

func (l *Lessor) answer(r *Renewal, err error) {
	r.Err = err
	l.effects.Answered = append(l.effects.Answered, r)
}
