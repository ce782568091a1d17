package lease

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// environment is a cluster on which clients hold leases.
type environment interface {
	Now() time.Duration
	After(d time.Duration, f func())
	Rand() *rand.Rand
	Fail(format string, args ...any)
	// ClockDrift is Config.ClockDrift, for the clocks of clients and members.
	ClockDrift() float64

	// propose sends a command to some member. then is called if and when the client gets a response.
	propose(c kv.Command, then func())
	// renew asks some member to renew a lease, or to read its TTL.
	renew(r *Renewal, then func(*Renewal))
}

// holders models the clients, and the lease durations that they were guaranteed. It also has the whole log.
type holders struct {
	environment
	truth   *kv.Store // has applied the whole log
	index   int
	byID    map[int64]*holder
	lastID  int64
	stopped bool // the clients have stopped

	counts struct{ renewed, gone, rejected, revoked, expired, whileStalled int }
}

// holder is a client with a lease.
type holder struct {
	id       int64
	rate     float64       // of its clock
	ahead    time.Duration // its clock's offset at the start
	grant    uint64        // 0: the lease is not granted yet
	ttl      int64
	until    time.Duration // on its clock, the lease is guaranteed until then
	revoking bool          // it has revoked the lease, or is about to
	abandon  bool          // it has stopped renewing
}

// ttlMax is the longest time to live of these leases, in seconds.
const ttlMax = 4

func newHolders(s environment) *holders {
	return &holders{environment: s, truth: memdisk.NewStore(), byID: make(map[int64]*holder)}
}

// chance returns true with the given probability in percent.
func (hs *holders) chance(percent int) bool { return hs.Rand().IntN(100) < percent }

func (hs *holders) upTo(d time.Duration) time.Duration {
	return time.Duration(hs.Rand().Int64N(int64(d) + 1))
}

// clock returns a client's clock reading. The clocks of all clients and members differ by at most the drift.
func (hs *holders) clock(h *holder) time.Duration {
	return time.Duration(float64(hs.Now())*h.rate) + h.ahead
}

// randomRate returns a clock rate at either extreme of the allowed drift, or in between. It keeps a small margin, so
// that rounding to nanoseconds cannot exceed the drift.
func randomRate(r *rand.Rand, drift float64) float64 {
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
		hs.checkRevoked(ends, c.LeaseRevoke.Keeper != 0)
	}
	return response
}

func apply(s *kv.Store, index int, c kv.Command) (response kv.Response) {
	err := s.Apply(func(yield func(balsa.Entry[kv.Command, kv.Response]) bool) {
		yield(balsa.NewEntry(balsa.Index(index), 1, c, func(r kv.Response) { response = r }))
	})
	if err != nil {
		panic(err)
	}
	return response
}

// checkKeys checks that the keys of a lease are deleted atomically with it.
func (hs *holders) checkKeys(revoked kv.Lease, keys [][]byte, before int64) {
	after, _ := hs.truth.Revision()
	left, _ := hs.truth.Range(kv.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	there := slices.ContainsFunc(left.KVs, func(p kv.KeyValue) bool {
		return slices.ContainsFunc(keys, func(key []byte) bool { return bytes.Equal(key, p.Key) })
	})
	if there || after != before+int64(min(1, len(keys))) {
		hs.Fail("lease %d with the keys %s is revoked, and at revision %d, after %d, there is %v",
			revoked.ID, keys, after, before, left.KVs)
	}
}

// checkRevoked checks the guarantee: no lease expires before its TTL has passed on the holder's clock, unless a client
// revokes it.
func (hs *holders) checkRevoked(revoked kv.Lease, byPrimary bool) {
	if !byPrimary {
		hs.counts.revoked++
		return
	}
	hs.counts.expired++
	if h := hs.byID[revoked.ID]; h.grant == revoked.Grant && hs.clock(h) < h.until {
		hs.Fail("lease %d of %d s ends %v early", revoked.ID, h.ttl, h.until-hs.clock(h))
	}
}

// start starts the clients.
func (hs *holders) start() {
	if hs.stopped {
		return
	}
	id := hs.lastID + 1
	if old := hs.byID[hs.lastID]; old != nil && old.revoking {
		if _, is := hs.truth.Lease(hs.lastID); !is {
			id = hs.lastID // reuse another client's ID
		}
	}
	hs.lastID = id
	h := &holder{id: id, rate: randomRate(hs.Rand(), hs.ClockDrift()), ahead: hs.upTo(time.Hour),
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
	hs.After(hs.upTo(400*time.Millisecond), hs.start)
}

func (hs *holders) promise(h *holder, asked time.Duration) {
	h.until = max(h.until, asked+time.Duration(h.ttl)*time.Second)
	// The response is late, but the lease was promised: it must still exist.
	if now, is := hs.truth.Lease(h.id); (!is || now.Grant != h.grant) && !h.revoking && hs.clock(h) < h.until {
		hs.Fail("lease %d of %d s is confirmed after it has expired, %v early", h.id, h.ttl, h.until-hs.clock(h))
	}
}

// hold runs a client that holds a lease.
func (hs *holders) hold(h *holder) {
	switch {
	case hs.stopped || h.revoking || h.abandon || hs.byID[h.id] != h:
		return
	case hs.chance(5):
		h.abandon = true
		return
	case hs.chance(5):
		h.revoking = true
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
	hs.After(time.Second, next) // retry if there is no response
	hs.renew(&Renewal{ID: h.id, Look: hs.chance(10)}, func(r *Renewal) {
		hs.onResponse(h, asked, r)
		next()
	})
}

func (hs *holders) onResponse(h *holder, asked time.Duration, r *Renewal) {
	now, is := hs.truth.Lease(h.id)
	switch {
	case r.Err == kv.ErrLeaseNotFound:
		hs.counts.gone++
		if is && now.Grant == h.grant {
			hs.Fail("lease %d is reported as gone, but exists", h.id)
		}
		h.abandon = true
	case r.Err != nil:
		hs.counts.rejected++
	case hs.byID[h.id] != h: // the response is about a later lease with the same ID
	case r.TTL != h.ttl || r.Left > time.Duration(h.ttl)*time.Second:
		hs.Fail("lease %d of %d s is reported with a TTL of %d s, and %v remaining", h.id, h.ttl, r.TTL, r.Left)
	case !r.Look:
		hs.counts.renewed++
		hs.promise(h, asked)
	}
}
