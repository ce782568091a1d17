package lease

import (
	"time"

	"github.com/balsa-raft/balsa/internal/renewal"
	"github.com/balsa-raft/balsa/kv"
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
	if r.Err != nil && r.Err != kv.ErrLeaseNotFound {
		r.TTL = renewal.TTLNotYet
	}
	return renewal.Result{Token: token, TTL: r.TTL, Left: r.Left}
}

// confirmation joins an unconfirmed result and a concurrent read, at the client's member.
type confirmation struct {
	request *Renewal
	store   Store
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
	switch r := c.request; {
	case !c.result.IsConfirmedBy(c.store, r.ID):
		r.Err = ErrNotYet
	case c.result.TTL == 0:
		r.Err = kv.ErrLeaseNotFound
	default:
		r.TTL, r.Left = c.result.TTL, c.result.Left
	}
	c.then(c.request)
}
