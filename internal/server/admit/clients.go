package admit

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/base/ratelog"
	"github.com/balsa-raft/balsa/internal/budget/fair"
	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
)

// Resource is something that is limited per client.
type Resource int

const (
	Connections Resource = iota
	Streams              // calls in flight
	Watches
	RequestRate   // requests per second
	ResponseBytes // bytes of unread responses
	resourceCount
)

var ResourceInfo = [resourceCount]struct{ Label, what, Setting string }{
	{"connection", "connections", "max-client-connections"},
	{"stream", "calls in flight", "max-client-streams"},
	{"watch", "watches", "max-client-watches"},
	{"request", "requests per second", "max-client-request-rate"},
	{"answer", "bytes of unread responses", "max-client-answer-bytes"},
}

// Tracker keeps the resource usage of each client. It is safe for concurrent use.
//
// A client is an address or, while authentication is on, a user at an address. With addresses alone, all users behind a
// proxy would share one limit. With users alone, so would hosts that share a user. Unverified names are ignored, so
// inventing names gains nothing. Connections are counted by address, because the user is unknown before the first call,
// and so are responses over HTTP: see ResponseOwner. Other members' own calls are not limited.
type Tracker struct {
	Limits   [resourceCount]int64 // negative means unlimited, and so does zero for ResponseBytes
	Slots    *fair.Slots          // for the scans of all clients
	logger   *slog.Logger
	Rejected [resourceCount]atomic.Int64
	logged   [resourceCount]ratelog.Limiter
	load     atomic.Pointer[measuredLoad]

	mu        sync.Mutex
	known     map[ClientName]*Client
	sweepAt   int // the size of known at which idle clients are deleted
	shortages [fair.Resources]shortage
}

type ClientName struct {
	Address, user string
	// via is the member that forwards the client's calls. Without it, all members' clients at 127.0.0.1 would be one.
	via uint64
}

func (n ClientName) String() string {
	address := cmp.Or(n.Address, "a Unix socket")
	if n.user != "" {
		return n.user + " at " + address
	}
	return address
}

// Client is one client's resource usage.
type Client struct {
	fair.Ledger
	Name ClientName
	Held [resourceCount]atomic.Int64
	// nextArrival is the rate limiter's theoretical arrival time (see AllowRequest), in Unix nanoseconds.
	nextArrival atomic.Int64
	overLimit   atomic.Int64 // rejected calls since the last MeasureLoad
	prefix      string       // the last known busiest key prefix; guarded by Tracker.mu
}

// sweepMin is the minimum of Tracker.sweepAt.
const sweepMin = 1024

// ClientLimits has the limit for each resource. A negative value means no limit.
type ClientLimits [resourceCount]int64

// NewTracker returns a tracker without clients.
func NewTracker(limits ClientLimits, slots *fair.Slots, logger *slog.Logger) *Tracker {
	s := &Tracker{Limits: limits, Slots: slots, logger: logger, known: map[ClientName]*Client{}, sweepAt: sweepMin}
	for i := range s.logged {
		s.logged[i].Single = true
	}
	return s
}

// Get returns a client and charges it one unit of a resource, which keeps it from being swept.
func (s *Tracker) Get(name ClientName, resource Resource) *Client {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.find(name)
	c.Held[resource].Add(1)
	return c
}

// Find returns a client that the caller is about to charge, or that has a connection or a call.
func (s *Tracker) Find(name ClientName) *Client {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.find(name)
}

// find adds the client if it is new. The caller holds the mutex.
func (s *Tracker) find(name ClientName) *Client {
	c := s.known[name]
	if c == nil {
		if len(s.known) >= s.sweepAt {
			s.sweep()
		}
		c = &Client{Name: ClientName{strings.Clone(name.Address), strings.Clone(name.user), name.via}}
		c.Slots = s.Slots
		s.known[c.Name] = c
	}
	return c
}

// sweep deletes idle clients, unless their recent requests still count against the rate limit. The caller holds the
// mutex.
func (s *Tracker) sweep() {
	now := time.Now().UnixNano()
	for name, c := range s.known {
		if c.isIdle() && c.nextArrival.Load() <= now {
			delete(s.known, name)
		}
	}
	s.sweepAt = max(sweepMin, 2*len(s.known))
}

func (c *Client) isIdle() bool {
	for i := range c.Held {
		if c.Held[i].Load() != 0 {
			return false
		}
	}
	return c.HoldsNothing()
}

// CheckCall returns an error if a call, which has already been counted, exceeds the client's limits.
func (s *Tracker) CheckCall(c *Client) error {
	if limit := s.Limits[Streams]; limit >= 0 && c.Held[Streams].Load() > limit {
		c.overLimit.Add(1)
		return s.Reject(c.Name, Streams, limit)
	}
	if limit := s.Limits[RequestRate]; limit > 0 && !c.AllowRequest(limit) {
		c.overLimit.Add(1)
		return s.Reject(c.Name, RequestRate, limit)
	}
	return nil
}

// EndCall is called when a call has ended.
func EndCall(c *Client) {
	if c != nil {
		c.Held[Streams].Add(-1)
	}
}

// Addr is the remote address of a connection to a client listener.
type Addr interface{ Client() *Client }

// LedgerAt returns the ledger of the address that a connection comes from, or nil.
func LedgerAt(remote net.Addr) *fair.Ledger {
	if at, ok := remote.(Addr); ok && at.Client() != nil {
		return &at.Client().Ledger
	}
	return nil
}

// Enter returns the client of a call, and counts the call as in flight.
func (s *Tracker) Enter(ctx context.Context) *Client {
	c := s.Of(ctx)
	c.Held[Streams].Add(1)
	return c
}

// Of returns the client of a call in flight, whose memory keeps the client from being swept.
func (s *Tracker) Of(ctx context.Context) *Client { return s.OfUser(ctx, authn.UserOf(ctx)) }

// OfUser is Of for a call that has no identity yet. user must be verified, or empty.
func (s *Tracker) OfUser(ctx context.Context, user string) *Client {
	if p, ok := peer.FromContext(ctx); ok && user == "" {
		if at, ok := p.Addr.(Addr); ok {
			return at.Client()
		}
	}
	return s.Find(ClientName{rpcinfo.HostOf(rpcinfo.ClientAddress(ctx)), user, rpcinfo.OriginMember(ctx)})
}

// AllowRequest counts a request and reports whether it is within the rate limit. It uses the generic cell rate
// algorithm, with a burst of one second's requests.
func (c *Client) AllowRequest(perSecond int64) bool {
	for {
		now, arrival := time.Now().UnixNano(), c.nextArrival.Load()
		next := max(arrival, now) + int64(time.Second)/perSecond
		if next > now+int64(time.Second) {
			return false
		}
		if c.nextArrival.CompareAndSwap(arrival, next) {
			return true
		}
	}
}

// Take charges a client n units of a resource, or fails if that exceeds its limit. The caller must release them.
func (s *Tracker) Take(c *Client, resource Resource, n int64) error {
	if held := c.Held[resource].Add(n); s.Limits[resource] >= 0 && held > s.Limits[resource] {
		c.Held[resource].Add(-n)
		return s.Reject(c.Name, resource, s.Limits[resource])
	}
	return nil
}

// Reject counts and logs that a client has exceeded a limit, and returns the error for it.
func (s *Tracker) Reject(who ClientName, resource Resource, limit int64) error {
	s.Rejected[resource].Add(1)
	text := fmt.Sprintf("this client, %s, would have more than %d %s: see --%s",
		who, limit, ResourceInfo[resource].what, ResourceInfo[resource].Setting)
	s.logged[resource].Log(s.logger.Warn, "rejected client request: "+text)
	return status.Error(codes.ResourceExhausted, rpctypes.ErrorDesc(rpctypes.ErrGRPCRequestTooManyRequests)+": "+text)
}

// ResponseOwner returns the client that a call's response is charged to. Over HTTP that is the address alone, because
// the gateway, which holds most of the response, does not know the user.
func (s *Tracker) ResponseOwner(ctx context.Context) *Client {
	if !rpcinfo.OverHTTP(ctx) {
		return s.Of(ctx)
	}
	return s.Find(ClientName{Address: rpcinfo.HostOf(rpcinfo.ClientAddress(ctx))})
}

// CountUnsent charges a call's responses to the client until they are written. The client may be nil.
func (c *Client) CountUnsent(call *grpcmem.Call) {
	if c != nil {
		call.CountUnsent(&c.Held[ResponseBytes])
	}
}
