package server

import (
	"context"
	"errors"
	"math"

	"github.com/balsa-raft/balsa/internal/memory"
	"github.com/balsa-raft/balsa/kv"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
)

// rangeInOrder answers a range of several keys. If the answer is large, the keys are not in the response, but in
// c.encoded.
func (s *kvService) rangeInOrder(c *callContext, r kv.RangeRequest) (*pb.RangeResponse, error) {
	for {
		response, err := s.rangeOnce(c, r)
		if errors.Is(err, kv.ErrCompacted) && r.Revision <= 0 && c.Err() == nil {
			continue // the client has asked for the newest revision, and that was the newest when the call began
		}
		return response, clientError(err)
	}
}

// clientError is what the client sees of an error of a read. A failed charge passes, for budget.explain.
func clientError(err error) error {
	if _, isClients := status.FromError(err); isClients || shortOfMemory(err) {
		return err
	}
	switch err {
	case context.Canceled, memory.ErrClosed:
		return rpctypes.ErrGRPCCanceled
	case context.DeadlineExceeded:
		return rpctypes.ErrGRPCDeadlineExceeded
	}
	return storeError(err)
}

func (s *kvService) rangeOnce(c *callContext, r kv.RangeRequest) (*pb.RangeResponse, error) {
	pages := newPager(c, s.store, r)
	kvs, err := pages.next(pageBytes)
	if err != nil {
		return nil, err
	}
	response, encoded := &pb.RangeResponse{}, (*encodedRange)(nil)
	if pages.ended {
		response.Kvs = keyValues(kvs)
	} else if encoded, err = s.encode(c, &parts{pages: pages, kvs: kvs}); err != nil {
		return nil, err
	}
	if response.Count, err = s.countAll(pages); err != nil {
		encoded.free()
		return nil, err
	}
	s.metrics.pagedRanges.Add(1)
	response.Header, response.More = s.view.fill(&pb.ResponseHeader{}, pages.revision), pages.more
	if encoded != nil {
		encoded.rest, c.encoded = response, encoded
	}
	return response, nil
}

// countAll returns how many keys the whole range has, when the pager has ended.
func (s *kvService) countAll(p *pager) (int64, error) {
	if !p.unread {
		return p.seen, nil
	}
	rest, err := s.countKeys(p.request)
	return p.seen + rest, err
}

func (s *member) countKeys(r kv.RangeRequest) (int64, error) {
	r.CountOnly, r.Limit = true, 0
	counted, err := s.store.Range(r)
	s.metrics.pagedRanges.Add(-1) // the store has counted a range that no client has asked for
	return counted.Count, err
}

// encode encodes the keys of a response. It reserves memory for all of them first, so that a response that is too
// large is rejected early.
func (s *kvService) encode(ctx context.Context, p *parts) (*encodedRange, error) {
	expected, err := s.expectedBytes(ctx, p)
	if err != nil {
		return nil, err
	}
	done, err := s.reserveResponse(ctx, 0, expected)
	if err != nil {
		return nil, err
	}
	defer done()
	out := &encodedRange{}
	for len(p.kvs) > 0 {
		if err := s.encodePart(ctx, p, out); err != nil {
			out.free()
			return nil, err
		}
	}
	return out, nil
}

// encodePart charges the next part of a response, and adds it to out.
func (s *kvService) encodePart(ctx context.Context, p *parts, out *encodedRange) error {
	bytes := int64(max(partBytes, spaceFor(p.kvs)))
	if err := memory.Of(ctx).Await(ctx, bytes); err != nil {
		return err
	}
	out.charged += bytes
	return s.turns.encode(ctx, func() error {
		data, err := p.next()
		if len(data) > 0 {
			out.kvs, out.keys = append(out.kvs, mem.NewBuffer(&data, partPool{})), p.keys
		}
		return err
	})
}

// expectedBytes is about how much memory the parts of an answer will take.
func (s *kvService) expectedBytes(ctx context.Context, p *parts) (int64, error) {
	if filters(&p.pages.request) {
		return 2 * partBytes, nil // nobody knows how many keys pass
	}
	wanted := min(p.pages.wanted, math.MaxInt-int64(len(p.kvs))) + int64(len(p.kvs))
	size, err := s.turns.measure(ctx, s.store, &p.pages.request, p.kvs, int(wanted))
	return int64(size.bytes*partBytes/(partBytes-pageBytes)) + partBytes, err
}

// encodedCopies is how many times the encoded response to a call is in memory.
func encodedCopies(ctx context.Context) int64 {
	if overHTTP(ctx) {
		return copiesOverHTTP
	}
	return 1
}
