package lease

import (
	"time"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Renewal is a request to renew a lease, or to read its remaining TTL. It must not be reused.
type Renewal struct {
	ID   int64
	Look bool // only read the remaining TTL; do not renew

	// These are set when the renewal completes: the granted TTL in seconds and the remaining TTL, or an error. Err is
	// kv.ErrLeaseNotFound if the lease is gone, or an error of this package.
	TTL  int64
	Left time.Duration
	Err  error

	Owner any // opaque data of the caller

	requested time.Duration
}

// Renew accepts requests to renew leases or to read their TTL. Clients may ask any member: ErrNotKeeper sends them to
// the leader.
func (l *Lessor) Renew(clock time.Duration, renewals ...*Renewal) {
	l.advance(clock)
	serves := l.term != 0 || l.isPrimary()
	for _, r := range renewals {
		r.requested = l.now
		switch {
		case !serves:
			l.respond(r, ErrNotKeeper)
		case len(l.next)+len(l.reading) >= renewalsMax:
			l.respond(r, ErrOverloaded)
		default:
			// The renewal is not confirmed yet, but the lease must not expire while it is pending.
			if x := l.leases[r.ID]; x != nil && !x.revoking && !r.Look {
				l.extend(x, r.requested)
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

// ReadEnded reports that the linearizable read has finished: this member has applied everything that was committed when
// the read started. A non-nil err means that the read failed.
func (l *Lessor) ReadEnded(clock time.Duration, err error) {
	l.advance(clock)
	for _, r := range l.reading {
		//mutant:true lease-renewed-without-a-quorum
		if err == nil {
			l.respond(r, l.confirm(r))
		} else {
			l.respond(r, err)
		}
	}
	clear(l.reading)
	l.reading = l.reading[:0]
	l.read()
}

// confirm serves a renewal that arrived before the last read started.
func (l *Lessor) confirm(r *Renewal) error {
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
		if x.revoking {
			return ErrNotYet
		}
		l.extend(x, r.requested)
	}
	r.TTL, r.Left = x.TTL, l.remaining(x)
	return nil
}

func (l *Lessor) respond(r *Renewal, err error) {
	r.Err = err
	l.effects.Answered = append(l.effects.Answered, r)
}
