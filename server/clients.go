package server

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/ratelog"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

// This file bounds what one client can take of a member, so that others go on.
//
// A client is an address. While authentication is on, it is a user at an address. With addresses alone, all users
// behind a proxy would take from each other. With users alone, so would machines that share a user. What somebody only
// claims to be does not count, and so nobody gets more by making up names. Connections are counted by address, because
// nobody knows the user before the first call, and so are answers over HTTP: see reader. Other members come through the
// peers' port, and are no clients.

// bound is what a client may have only so much of.
type bound int

const (
	ofConnections bound = iota
	ofStreams           // calls under way
	ofWatches
	ofRequests // a second
	ofAnswers  // bytes under way
	bounds
)

var boundTexts = [bounds]struct{ label, what, setting string }{
	{"connection", "connections", "max-client-connections"},
	{"stream", "calls under way", "max-client-streams"},
	{"watch", "watches", "max-client-watches"},
	{"request", "requests a second", "max-client-request-rate"},
	{"answer", "bytes of answers under way", "max-client-answer-bytes"},
}

// An API server of Kubernetes has a connection, a call of Watch and a few watches for each kind of object. With 1,900
// kinds, which is many, it has 2,000 connections.
const (
	clientConnectionsDefault = 10000
	clientStreamsDefault     = 20000
	clientWatchesDefault     = 100000
	clientRequestRateDefault = 200000 // a machine that measures how fast a member can read does not get there, either
)

// clients are those who have something of this member now, and some who had. It is safe for concurrent use.
type clients struct {
	limits  [bounds]int64 // negative: none. See also answersMax
	logger  *slog.Logger
	refused [bounds]atomic.Int64
	logged  [bounds]ratelog.Limiter

	mu      sync.Mutex
	known   map[clientName]*client
	sweepAt int // how many may be known before those who have nothing are forgotten
}

type clientName struct{ address, user string }

func (n clientName) String() string {
	if n.user != "" {
		return n.user + " at " + n.address
	}
	return n.address
}

// client is what a client has.
type client struct {
	name clientName
	held [bounds]atomic.Int64
	// paid is the time until which the requests so far would take at the highest rate, in Unix nanoseconds.
	paid atomic.Int64
}

// clientsSweepMin is the least for clients.sweepAt.
const clientsSweepMin = 1024

// clientLimits has the limit for each resource. A negative value means no limit.
type clientLimits [bounds]int64

// newClients returns a tracker without clients.
func newClients(limits clientLimits, logger *slog.Logger) *clients {
	s := &clients{limits: limits, logger: logger, known: map[clientName]*client{}, sweepAt: clientsSweepMin}
	for i := range s.logged {
		s.logged[i].Single = true
	}
	return s
}

// get returns a client, with one more of what it may have only so much of. So nobody forgets it meanwhile.
func (s *clients) get(name clientName, of bound) *client {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.known[name]
	if c == nil {
		if len(s.known) >= s.sweepAt {
			s.sweep()
		}
		c = &client{name: clientName{strings.Clone(name.address), strings.Clone(name.user)}}
		s.known[c.name] = c
	}
	c.held[of].Add(1)
	return c
}

// sweep forgets the clients that have nothing. Their requests of the last second still count. The caller holds the
// mutex.
func (s *clients) sweep() {
	now := time.Now().UnixNano()
	for name, c := range s.known {
		if c.hasNothing() && c.paid.Load() <= now {
			delete(s.known, name)
		}
	}
	s.sweepAt = max(clientsSweepMin, 2*len(s.known))
}

func (c *client) hasNothing() bool {
	for i := range c.held {
		if c.held[i].Load() != 0 {
			return false
		}
	}
	return true
}

// beginCall counts a call of a client, or returns why it is refused. If err says so already, it stays. The request is
// nil for calls that last. The caller calls endCall when the call has ended.
func (s *interceptor) beginCall(ctx context.Context, method string, request any, err error) (*client, error) {
	if err != nil || strings.HasPrefix(method, "/grpc.health.") {
		return nil, err
	}
	if err := clientConnOf(ctx).rejection(); err != nil {
		return nil, err
	}
	c := s.clients.enter(ctx)
	if err = s.clients.mayCall(c); err == nil && largeReads[method] {
		err = s.mayRead(ctx, c, request)
	}
	if err != nil {
		endCall(c)
		return nil, err
	}
	return c, nil
}

// mayCall returns the error for a call beyond a client's bounds. The call counts already.
func (s *clients) mayCall(c *client) error {
	if limit := s.limits[ofStreams]; limit >= 0 && c.held[ofStreams].Load() > limit {
		return s.refuse(c.name, ofStreams, limit)
	}
	if limit := s.limits[ofRequests]; limit > 0 && !c.mayAsk(limit) {
		return s.refuse(c.name, ofRequests, limit)
	}
	return nil
}

// endCall is called when a call has ended.
func endCall(c *client) {
	if c != nil {
		c.held[ofStreams].Add(-1)
	}
}

// enter returns the client of a call, with one call more.
func (s *clients) enter(ctx context.Context) *client {
	user := userOf(ctx)
	if p, ok := peer.FromContext(ctx); ok && user == "" {
		if at, ok := p.Addr.(interface{ Client() *client }); ok { // an address from a client listener
			c := at.Client()
			c.held[ofStreams].Add(1) // its connection keeps it known
			return c
		}
	}
	return s.get(clientName{hostOf(callerAddress(ctx)), user}, ofStreams)
}

// of returns the client of a call that is under way.
func (s *clients) of(ctx context.Context) *client {
	c := s.enter(ctx)
	endCall(c)
	return c
}

// hostOf returns an address without its port. All clients at Unix sockets have the empty one.
func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}

// mayAsk counts a request, and reports whether the client keeps to so many a second. It may make those of a second at
// once.
func (c *client) mayAsk(perSecond int64) bool {
	for {
		now, paid := time.Now().UnixNano(), c.paid.Load()
		next := max(paid, now) + int64(time.Second)/perSecond
		if next > now+int64(time.Second) {
			return false
		}
		if c.paid.CompareAndSwap(paid, next) {
			return true
		}
	}
}

// take gives a client n more of something, or returns why it gets none. The caller gives it back.
func (s *clients) take(c *client, of bound, n int64) error {
	if held := c.held[of].Add(n); s.limits[of] >= 0 && held > s.limits[of] {
		c.held[of].Add(-n)
		return s.refuse(c.name, of, s.limits[of])
	}
	return nil
}

// refuse returns the error for a client that would have more than it may.
func (s *clients) refuse(who clientName, of bound, limit int64) error {
	s.refused[of].Add(1)
	text := fmt.Sprintf("this client, %s, would have more than %d %s: see --%s",
		who, limit, boundTexts[of].what, boundTexts[of].setting)
	s.logged[of].Log(s.logger.Warn, "a client was refused: "+text)
	return status.Error(codes.ResourceExhausted, rpctypes.ErrorDesc(rpctypes.ErrGRPCRequestTooManyRequests)+": "+text)
}
