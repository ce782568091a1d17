package lease

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/kv"
)

// stage is a cluster on which clients hold leases.
type stage interface {
	Now() time.Duration
	After(d time.Duration, f func())
	Rand() *rand.Rand
	Fail(format string, args ...any)
	// ClockDrift is Config.ClockDrift, for the clocks of clients and members.
	ClockDrift() float64

	// propose gives a command to some member. then is called when the client gets a response, which it may not.
	propose(c kv.Command, then func())
	// renew asks some member to renew a lease, or to look at it.
	renew(r *Renewal, then func(*Renewal))
}

// holders are the clients, and what they were promised. They also have the whole log.
type holders struct {
	stage
	truth  *kv.Store // has applied it
	index  int
	byID   map[int64]*holder
	lastID int64
	ended  bool // they do nothing more

	counts struct{ renewed, gone, rejected, revoked, expired int }
}

// holder is a client with a lease.
type holder struct {
	id      int64
	rate    float64       // of its clock
	ahead   time.Duration // of its clock, when it started
	grant   uint64        // 0: it has not got the lease yet
	ttl     int64
	until   time.Duration // by its clock, it was promised the lease until then
	leaves  bool          // it has revoked the lease, or is about to
	abandon bool          // it renews no more
}

// ttlMax is the longest time to live of these leases, in seconds.
const ttlMax = 4

func newHolders(s stage) *holders {
	return &holders{stage: s, truth: kv.New(), byID: make(map[int64]*holder)}
}

// chance is true in so many of 100 cases.
func (hs *holders) chance(percent int) bool { return hs.Rand().IntN(100) < percent }

func (hs *holders) upTo(d time.Duration) time.Duration {
	return time.Duration(hs.Rand().Int64N(int64(d) + 1))
}

// clock is what a client's clock shows. The clocks of all clients and members differ by the drift at most.
func (hs *holders) clock(h *holder) time.Duration {
	return time.Duration(float64(hs.Now())*h.rate) + h.ahead
}

// drawRate returns a speed at one end of what is possible, or in between. Clocks that are a little too fast or slow for
// what whole nanoseconds can say are left out.
func drawRate(r *rand.Rand, drift float64) float64 {
	half := 0.999 * drift / (2 + drift)
	return 1 + half*[]float64{-1, 1, 2*r.Float64() - 1}[r.IntN(3)]
}

// commit is called with each command in the order of the log. It responds as a store does.
func (hs *holders) commit(c kv.Command) kv.Response {
	var keys [][]byte
	var ends kv.Lease
	if c.LeaseRevoke != nil {
		keys = hs.truth.LeaseKeys(c.LeaseRevoke.ID)
		ends, _ = hs.truth.Lease(c.LeaseRevoke.ID)
	}
	before, _ := hs.truth.Revision()
	hs.index++
	response := apply(hs.truth, hs.index, c)
	switch {
	case response.Err != nil:
	case c.LeaseGrant != nil:
		if h := hs.byID[c.LeaseGrant.ID]; h != nil {
			granted, _ := hs.truth.Lease(h.id)
			h.grant = granted.Grant
		}
	case c.LeaseRevoke != nil:
		hs.checkKeys(ends, keys, before)
		hs.checkEnd(ends, c.LeaseRevoke.Keeper != 0)
	}
	return response
}

func apply(s *kv.Store, index int, c kv.Command) (response kv.Response) {
	s.Apply(func(yield func(balsa.Entry[kv.Command, kv.Response]) bool) {
		yield(balsa.NewEntry(balsa.Index(index), 1, c, func(r kv.Response) { response = r }))
	})
	return response
}

// checkKeys checks that the keys of a lease go with it, all at once.
func (hs *holders) checkKeys(ended kv.Lease, keys [][]byte, before int64) {
	after, _ := hs.truth.Revision()
	left, _ := hs.truth.Range(kv.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	there := slices.ContainsFunc(left.KVs, func(p kv.KeyValue) bool {
		return slices.ContainsFunc(keys, func(key []byte) bool { return bytes.Equal(key, p.Key) })
	})
	if there || after != before+int64(min(1, len(keys))) {
		hs.Fail("lease %d with the keys %s has ended, and at revision %d, after %d, there is %v",
			ended.ID, keys, after, before, left.KVs)
	}
}

// checkEnd checks the promise: no lease ends before its holder's time is over by the holder's clock, unless a
// client revokes it.
func (hs *holders) checkEnd(ended kv.Lease, byPrimary bool) {
	if !byPrimary {
		hs.counts.revoked++
		return
	}
	hs.counts.expired++
	if h := hs.byID[ended.ID]; h.grant == ended.Grant && hs.clock(h) < h.until {
		hs.Fail("lease %d of %d s ends %v early", ended.ID, h.ttl, h.until-hs.clock(h))
	}
}

// begin starts the clients.
func (hs *holders) begin() {
	if hs.ended {
		return
	}
	id := hs.lastID + 1
	if old := hs.byID[hs.lastID]; old != nil && old.leaves {
		if _, is := hs.truth.Lease(hs.lastID); !is {
			id = hs.lastID // an id that was another one's
		}
	}
	hs.lastID = id
	h := &holder{id: id, rate: drawRate(hs.Rand(), hs.ClockDrift()), ahead: hs.upTo(time.Hour),
		ttl: 1 + hs.Rand().Int64N(ttlMax)}
	hs.byID[id] = h
	asked := hs.clock(h)
	hs.propose(kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: id, TTL: h.ttl}}, func() {
		if h.grant != 0 {
			hs.promise(h, asked)
			for range hs.Rand().IntN(3) {
				key := []byte{'a' + byte(hs.Rand().IntN(20))}
				hs.propose(kv.Command{Put: &kv.PutRequest{Key: key, Lease: id}}, func() {})
			}
			hs.hold(h)
		}
	})
	hs.After(hs.upTo(400*time.Millisecond), hs.begin)
}

func (hs *holders) promise(h *holder, asked time.Duration) {
	h.until = max(h.until, asked+time.Duration(h.ttl)*time.Second)
	// The response is late, but the lease was promised: it must still exist.
	if now, is := hs.truth.Lease(h.id); (!is || now.Grant != h.grant) && !h.leaves && hs.clock(h) < h.until {
		hs.Fail("lease %d of %d s is promised when it has ended, %v early", h.id, h.ttl, h.until-hs.clock(h))
	}
}

// hold is what a client does with its lease.
func (hs *holders) hold(h *holder) {
	switch {
	case hs.ended || h.leaves || h.abandon || hs.byID[h.id] != h:
		return
	case hs.chance(5):
		h.abandon = true
		return
	case hs.chance(5):
		h.leaves = true
		hs.propose(kv.Command{LeaseRevoke: &kv.LeaseRevokeRequest{ID: h.id}}, func() {})
		return
	}
	asked, ended := hs.clock(h), false
	next := func() {
		if !ended {
			ended = true
			hs.After(hs.upTo(time.Duration(h.ttl)*time.Second/2), func() { hs.hold(h) })
		}
	}
	hs.After(time.Second, next) // whoever hears nothing asks again
	hs.renew(&Renewal{ID: h.id, Look: hs.chance(10)}, func(r *Renewal) {
		hs.answered(h, asked, r)
		next()
	})
}

func (hs *holders) answered(h *holder, asked time.Duration, r *Renewal) {
	now, is := hs.truth.Lease(h.id)
	switch {
	case r.Err == kv.ErrLeaseNotFound:
		hs.counts.gone++
		if is && now.Grant == h.grant {
			hs.Fail("lease %d is said to be gone, and is there", h.id)
		}
		h.abandon = true
	case r.Err != nil:
		hs.counts.rejected++
	case hs.byID[h.id] != h: // the response is about the next one's lease
	case r.TTL != h.ttl || r.Left > time.Duration(h.ttl)*time.Second:
		hs.Fail("lease %d of %d s is said to be one of %d s, of which %v are left", h.id, h.ttl, r.TTL, r.Left)
	case !r.Look:
		hs.counts.renewed++
		hs.promise(h, asked)
	}
}
