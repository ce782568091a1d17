package lease

import (
	"time"

	"github.com/balsa-raft/balsa/internal/server/member/leases/renewal"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// renewUnconfirmed serves a renewal without a read, as the server does. It leaves alone the read in flight, which
// belongs to the simulation's other renewals.
func (l *Lessor) renewUnconfirmed(clock time.Duration, r Renewal) renewal.Result {
	next, reading, effects := l.next, l.reading, l.Effects()
	l.next, l.reading = nil, nil
	token := l.store.Keeper().Token
	l.Renew(clock, &r)
	l.ReadEnded(clock, nil)
	l.next, l.reading, l.effects = next, reading, effects
	committed, hasBacklog := l.store.(renewal.Committed)
	if hasBacklog && r.Err == kv.ErrLeaseNotFound {
		return committed.NotFound(r.ID, token, l.proposed.token)
	}
	if r.Err != nil && r.Err != kv.ErrLeaseNotFound {
		r.TTL = renewal.TTLNotYet
	}
	return renewal.Result{Token: token, TTL: r.TTL, Left: r.Left}
}

// confirmation joins an unconfirmed result and a concurrent read, at the client's member.
type confirmation struct {
	request *Renewal
	store   renewal.Store
	then    func(*Renewal)

	result  *renewal.Result
	hasRead bool
}

func (c *confirmation) onResult(result renewal.Result) {
	c.result = &result
	c.respond()
}

func (c *confirmation) onRead(err error) {
	c.hasRead = err == nil
	c.respond()
}

func (c *confirmation) respond() {
	if c.result == nil || !c.hasRead {
		return
	}
	c.then(complete(c.request, *c.result, c.result.IsConfirmedBy(c.store, c.request.ID)))
}

// complete sets the client's response in r.
func complete(r *Renewal, result renewal.Result, confirmed bool) *Renewal {
	switch {
	case !confirmed:
		r.Err = ErrNotYet
	case result.TTL == 0:
		r.Err = kv.ErrLeaseNotFound
	default:
		r.TTL, r.Left = result.TTL, result.Left
	}
	return r
}
