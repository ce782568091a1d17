package server

import (
	"context"
	"errors"
	"math"

	"github.com/balsa-raft/balsa/internal/memory"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/ranges"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/mem"
)

// rangeInOrder answers a range of several keys. If the answer is large, the keys are not in the response, but in
// c.encoded.
func (s *kvService) rangeInOrder(c *callContext, r kv.RangeRequest) (*pb.RangeResponse, error) {
	for {
		response, err := s.rangeOnce(c, r)
		if errors.Is(err, kv.ErrCompacted) && r.Revision <= 0 && c.Err() == nil {
			continue // the client has asked for the newest revision, and that was the newest when the call began
		}
		return response, etcdapi.ClientError(err)
	}
}

func (s *kvService) rangeOnce(c *callContext, r kv.RangeRequest) (*pb.RangeResponse, error) {
	pages := ranges.NewPager(c, s.store, r)
	kvs, err := pages.Next(ranges.PageBytes)
	if err != nil {
		return nil, err
	}
	response, encoded := &pb.RangeResponse{}, (*ranges.Response)(nil)
	if pages.Ended {
		response.Kvs = etcdapi.KeyValues(kvs)
	} else if encoded, err = s.encode(c, &ranges.Encoder{Pages: pages, KVs: kvs}); err != nil {
		return nil, err
	}
	if response.Count, err = s.countAll(pages); err != nil {
		encoded.Free()
		return nil, err
	}
	s.metrics.PagedRanges.Add(1)
	response.Header, response.More = s.view.fill(&pb.ResponseHeader{}, pages.Revision), pages.More
	if encoded != nil {
		encoded.Rest, c.encoded = response, encoded
	}
	return response, nil
}

// countAll returns how many keys the whole range has, when the pager has ended.
func (s *kvService) countAll(p *ranges.Pager) (int64, error) {
	if !p.Unread {
		return p.Seen, nil
	}
	rest, err := s.countKeys(p.Request)
	return p.Seen + rest, err
}

func (s *member) countKeys(r kv.RangeRequest) (int64, error) {
	r.CountOnly, r.Limit = true, 0
	counted, err := s.store.Range(r)
	s.metrics.PagedRanges.Add(-1) // the store has counted a range that no client has asked for
	return counted.Count, err
}

// encode encodes the keys of a response. It reserves memory for all of them first, so that a response that is too
// large is rejected early.
func (s *kvService) encode(ctx context.Context, p *ranges.Encoder) (*ranges.Response, error) {
	expected, err := s.expectedBytes(ctx, p)
	if err != nil {
		return nil, err
	}
	done, err := s.reserveResponse(ctx, 0, expected)
	if err != nil {
		return nil, err
	}
	defer done()
	out := &ranges.Response{}
	for len(p.KVs) > 0 {
		if err := s.encodePart(ctx, p, out); err != nil {
			out.Free()
			return nil, err
		}
	}
	return out, nil
}

// encodePart charges the next part of a response, and adds it to out.
func (s *kvService) encodePart(ctx context.Context, p *ranges.Encoder, out *ranges.Response) error {
	bytes := int64(max(ranges.PartBytes, ranges.SpaceFor(p.KVs)))
	if err := memory.Of(ctx).Await(ctx, bytes); err != nil {
		return err
	}
	out.Charged += bytes
	return s.turns.Encode(ctx, func() error {
		data, err := p.Next()
		if len(data) > 0 {
			out.KVs, out.Keys = append(out.KVs, mem.NewBuffer(&data, ranges.PartPool{})), p.Keys
		}
		return err
	})
}

// expectedBytes is about how much memory the parts of an answer will take.
func (s *kvService) expectedBytes(ctx context.Context, p *ranges.Encoder) (int64, error) {
	if ranges.HasFilters(&p.Pages.Request) {
		return 2 * ranges.PartBytes, nil // nobody knows how many keys pass
	}
	wanted := min(p.Pages.Wanted, math.MaxInt-int64(len(p.KVs))) + int64(len(p.KVs))
	size, err := s.turns.Measure(ctx, s.store, &p.Pages.Request, p.KVs, int(wanted))
	return int64(size.Bytes*ranges.PartBytes/(ranges.PartBytes-ranges.PageBytes)) + ranges.PartBytes, err
}
