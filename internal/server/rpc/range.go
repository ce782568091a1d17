package rpc

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/call/ranges"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// A list is read without a reservation while calls hold less than 1/unreservedShare of the budget. Beyond that, it
// measures and reserves its remainder. Otherwise incomplete lists could fill the budget and wait for each other.
const unreservedShare = 8

// fewKeys is the limit up to which a range that cannot be paged is first read without a reservation.
const fewKeys = 4

// smallTxnBytes is the memory up to which a read-only transaction is read without a dry run.
const smallTxnBytes = 256 << 10

// rangeInOrder serves a list: a range of several keys in key order. The keys are in c.Encoded instead of the response.
func (s *KVService) rangeInOrder(c *callctx.Unary, r kv.RangeRequest) (*pb.RangeResponse, error) {
	pages, err := ranges.NewPager(c, s.store, r)
	if err != nil {
		return nil, etcdapi.ClientError(err)
	}
	defer pages.Unpin()
	c.Encoded = &ranges.Response{}
	if err := s.readList(c, pages, c.Encoded); err != nil {
		return nil, etcdapi.ClientError(err)
	}
	return &c.Encoded.Rest, nil
}

func (s *KVService) readList(ctx context.Context, pages *ranges.Pager, out *ranges.Response) error {
	needsNoReservation := func(bytes int64) bool {
		return out.Bytes()+bytes <= ranges.PageBytes || s.budget.Held()+bytes <= s.budget.Capacity()/unreservedShare
	}
	if err := pages.Read(out, needsNoReservation); err != nil && !etcdapi.IsShortOfMemory(err) {
		return err
	}
	layout, err := pages.Measure(out, s.budget.Capacity())
	if err != nil {
		return err
	}
	done, err := s.responses.ReserveList(ctx, out.Bytes(), layout)
	if err != nil {
		return err
	}
	defer done()
	if err := pages.Read(out, nil); err != nil {
		return err
	}
	return s.completeList(pages, &out.Rest)
}

// completeList sets the fields other than the keys, once the pager has ended.
func (s *KVService) completeList(pages *ranges.Pager, r *pb.RangeResponse) (err error) {
	s.metrics.PagedRanges.Add(1)
	r.Header, r.More = s.view.FillHeader(&pb.ResponseHeader{}, pages.Revision), pages.More
	r.Count, err = pages.Count()
	return err
}

// rangeWhole reads a range that cannot be paged. The caller calls done once it has built its response.
func (s *KVService) rangeWhole(ctx context.Context, r kv.RangeRequest) (got kv.RangeResponse, done func(), err error) {
	hasFewKeys := len(r.RangeEnd) == 0 || r.CountOnly || r.Limit > 0 && r.Limit <= fewKeys
	if hasFewKeys { // they nearly always fit, and a dry run would scan the range twice
		if got, err = s.rangeUnreserved(ctx, r); !etcdapi.IsShortOfMemory(err) {
			return got, admit.NothingHeld, etcdapi.ClientError(err)
		}
	}
	measured := r // a copy, so that r stays on the stack
	if done, err = s.responses.Reserve(ctx, kv.Op{Range: &measured}); err != nil {
		return kv.RangeResponse{}, nil, err
	}
	if got, err = s.store.RangeContext(ctx, r); err != nil {
		done()
		return kv.RangeResponse{}, nil, etcdapi.ClientError(err)
	}
	return got, done, nil
}

// rangeUnreserved releases the keys of a read that has run out of memory, or the next attempt would need both.
func (s *KVService) rangeUnreserved(ctx context.Context, r kv.RangeRequest) (kv.RangeResponse, error) {
	if len(r.RangeEnd) == 0 { // a charge that fails takes nothing
		return s.store.RangeContext(ctx, r)
	}
	account := budget.Of(ctx)
	before := account.Used()
	got, err := s.store.RangeContext(ctx, r)
	if err != nil {
		account.Give(max(0, account.Used()-before))
	}
	return got, err
}

// readSmallTxn reads a transaction without a dry run. After kv.ErrNotSmall the caller reserves, and reads again.
func (s *KVService) readSmallTxn(ctx context.Context, r *kv.TxnRequest) (*kv.TxnResponse, error) {
	if s.budget.Held()+smallTxnBytes > s.budget.Capacity()/unreservedShare {
		return nil, kv.ErrNotSmall
	}
	account := budget.Of(ctx)
	before := account.Used()
	got, err := s.store.ReadSmallTxn(ctx, *r, smallTxnBytes)
	if err == kv.ErrNotSmall || etcdapi.IsShortOfMemory(err) {
		account.Give(max(0, account.Used()-before)) // or the next attempt would need the memory of both
		return nil, kv.ErrNotSmall
	}
	if err != nil {
		return nil, etcdapi.ClientError(err)
	}
	done, err := s.responses.ReserveBytes(ctx, 0, got.EncodedBytes()) // a large response counts for its client's share
	if err != nil {
		return nil, err
	}
	done()
	return &got, nil
}
