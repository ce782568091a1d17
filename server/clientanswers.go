package server

import (
	"context"
	"math"
	"time"

	"github.com/balsa-raft/balsa/internal/memory"
	"github.com/balsa-raft/balsa/server/internal/clientlimit"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/rpcinfo"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// A client that asks for much and reads slowly fills the memory for answers: see budget. So what is on its way to one
// client is bounded, too. Its part is taken and given back together with that of the budget.

// answersMax is how many bytes of answers may be under way to a client.
func (s *member) answersMax() int64 {
	if limit := s.clients.Limits[clientlimit.ResponseBytes]; limit != 0 {
		return limit
	}
	return s.budget.Room() / 2
}

// mayRead returns the error for a read of a client that has too much to read already.
func (s *interceptor) mayRead(ctx context.Context, c *clientlimit.Client, request any) error {
	if rpcinfo.OverHTTP(ctx) {
		c = s.clients.ResponseOwner(ctx)
	}
	limit := s.answersMax()
	if limit >= 0 && c.Held[clientlimit.ResponseBytes].Load()-s.besides(request) > limit {
		return s.clients.Reject(c.Name, clientlimit.ResponseBytes, limit)
	}
	return nil
}

// besides is how much more a client may have to read when it asks for little. One large answer can take all the room
// that there is, and must not keep its client from small reads. Values of single keys can be large as well, so a client
// that leaves many of them unread is refused in the end.
func (s *interceptor) besides(request any) int64 {
	r, ok := request.(*pb.RangeRequest)
	switch {
	case !ok:
		return 0
	case r.CountOnly:
		return math.MaxInt64
	case len(r.RangeEnd) == 0:
		return s.budget.Room()
	}
	return 0
}

// awaitRead takes a client's part for an answer of so many bytes. It waits for a moment until the client has read other
// answers. There is room for an answer of any size if it is the only one.
func (s *member) awaitRead(ctx context.Context, c *clientlimit.Client, bytes int64) error {
	began := time.Now()
	for {
		held, limit := c.Held[clientlimit.ResponseBytes].Load(), s.answersMax()
		if held == 0 || limit < 0 || held+bytes <= limit {
			if c.Held[clientlimit.ResponseBytes].CompareAndSwap(held, held+bytes) {
				return nil
			}
			continue
		}
		if time.Since(began) >= memory.Wait {
			return s.clients.Reject(c.Name, clientlimit.ResponseBytes, limit)
		}
		select {
		case <-time.After(memory.Retry):
		case <-ctx.Done():
			return etcdapi.ContextError(ctx)
		}
	}
}
