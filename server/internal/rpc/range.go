package rpc

import (
	"context"
	"errors"
	"math"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/mem"

	"github.com/balsa-raft/balsa/internal/memory"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/member"
	"github.com/balsa-raft/balsa/server/internal/ranges"
)

// rangeInOrder serves a range of several keys. If the result is large, the keys are in c.Encoded instead of the
// response.
func (s *KVService) rangeInOrder(c *member.CallContext, r kv.RangeRequest) (*pb.RangeResponse, error) {
	for {
		response, err := s.rangeOnce(c, r)
		if errors.Is(err, kv.ErrCompacted) && r.Revision <= 0 && c.Err() == nil {
			continue // the client requested the latest revision, so retry at the new latest one
		}
		return response, etcdapi.ClientError(err)
	}
}

func (s *KVService) rangeOnce(c *member.CallContext, r kv.RangeRequest) (*pb.RangeResponse, error) {
	pages := ranges.NewPager(c, s.Store, r)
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
	s.Metrics.PagedRanges.Add(1)
	response.Header, response.More = s.View.FillHeader(&pb.ResponseHeader{}, pages.Revision), pages.More
	if encoded != nil {
		encoded.Rest, c.Encoded = response, encoded
	}
	return response, nil
}

// countAll returns the key count of the whole range, once the pager is done.
func (s *KVService) countAll(p *ranges.Pager) (int64, error) {
	if !p.Unread {
		return p.Seen, nil
	}
	rest, err := s.CountKeys(p.Request)
	return p.Seen + rest, err
}

// encode encodes the keys of a response. It reserves memory for all of them first, so that a response that is too
// large is rejected early.
func (s *KVService) encode(ctx context.Context, p *ranges.Encoder) (*ranges.Response, error) {
	expected, err := s.ExpectedBytes(ctx, p)
	if err != nil {
		return nil, err
	}
	done, err := s.ReserveResponse(ctx, 0, expected)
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
func (s *KVService) encodePart(ctx context.Context, p *ranges.Encoder, out *ranges.Response) error {
	bytes := int64(max(ranges.PartBytes, ranges.SpaceFor(p.KVs)))
	if err := memory.Of(ctx).Await(ctx, bytes); err != nil {
		return err
	}
	out.Charged += bytes
	return s.RangeScheduler.Encode(ctx, func() error {
		data, err := p.Next()
		if len(data) > 0 {
			out.KVs, out.Keys = append(out.KVs, mem.NewBuffer(&data, ranges.PartPool{})), p.Keys
		}
		return err
	})
}

// ExpectedBytes estimates the memory for the parts of a response.
func (s *KVService) ExpectedBytes(ctx context.Context, p *ranges.Encoder) (int64, error) {
	if ranges.HasFilters(&p.Pages.Request) {
		return 2 * ranges.PartBytes, nil // the number of matching keys is unknown
	}
	wanted := min(p.Pages.Wanted, math.MaxInt-int64(len(p.KVs))) + int64(len(p.KVs))
	size, err := s.RangeScheduler.Measure(ctx, s.Store, &p.Pages.Request, p.KVs, int(wanted))
	return int64(size.Bytes*ranges.PartBytes/(ranges.PartBytes-ranges.PageBytes)) + ranges.PartBytes, err
}

// rangeWhole reads a range that cannot be paged. The caller calls done once it has built its response.
func (s *KVService) rangeWhole(ctx context.Context, r kv.RangeRequest) (got kv.RangeResponse, done func(), err error) {
	if len(r.RangeEnd) == 0 || r.CountOnly { // one key nearly always fits, and a dry run would look it up twice
		if got, err = s.Store.RangeContext(ctx, r); !etcdapi.IsShortOfMemory(err) {
			return got, member.NothingHeld, etcdapi.ClientError(err)
		}
	}
	measured := r // a copy, so that r stays on the stack
	if done, err = s.Reserve(ctx, kv.Op{Range: &measured}); err != nil {
		return kv.RangeResponse{}, nil, err
	}
	if got, err = s.Store.RangeContext(ctx, r); err != nil {
		done()
		return kv.RangeResponse{}, nil, etcdapi.ClientError(err)
	}
	return got, done, nil
}
