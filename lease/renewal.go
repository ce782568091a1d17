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

// Renew accepts requests to renew leases or to read their TTL. Clients may ask any member: ErrNotKeeper sends them to
// the leader.
func (l *Lessor) Renew(clock time.Duration, renewals ...*Renewal) {
	l.advance(clock)
	serves := l.term != 0 || l.isPrimary()
	for _, r := range renewals {
		r.asked = l.now
		switch {
		case !serves:
			l.respond(r, ErrNotKeeper)
		case len(l.next)+len(l.reading) >= renewalsMax:
			l.respond(r, ErrOverloaded)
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

// read starts a read for all renewals that have arrived since the last read started.
func (l *Lessor) read() {
	if len(l.reading) == 0 && len(l.next) > 0 {
		l.next, l.reading = l.reading, l.next
		l.effects.Read = true
	}
}

// ReadEnded reports that this member has applied everything that was committed when the read started. If err is not
// nil, that is unknown.
func (l *Lessor) ReadEnded(clock time.Duration, err error) {
	l.advance(clock)
	for _, r := range l.reading {
		//mutant:true lease-renewed-without-a-quorum
		if err == nil {
			l.respond(r, l.settle(r))
		} else {
			l.respond(r, err)
		}
	}
	clear(l.reading)
	l.reading = l.reading[:0]
	l.read()
}

// settle renews a lease for a client that asked before the last read started.
func (l *Lessor) settle(r *Renewal) error {
	g, ok := l.store.Lease(r.ID)
	// This member must have been the primary when the lease existed. So isPrimary is checked after the store is read.
	primary := l.isPrimary()
	switch {
	case !ok:
		return kv.ErrLeaseNotFound
	case !primary && l.term == 0:
		return ErrNotKeeper
	case !primary:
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

func (l *Lessor) respond(r *Renewal, err error) {
	r.Err = err
	l.effects.Answered = append(l.effects.Answered, r)
}
