package server

import (
	"context"
	"errors"
	"math"

	"github.com/balsa-raft/balsa/kv"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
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

// clientError is what the client sees of an error that is the store's or the client's already.
func clientError(err error) error {
	if _, isClients := status.FromError(err); isClients {
		return err
	}
	return storeError(err)
}

func (s *kvService) rangeOnce(c *callContext, r kv.RangeRequest) (*pb.RangeResponse, error) {
	pages := newPager(s.store, r)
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
func (s *member) countAll(p *pager) (int64, error) {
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

// encode encodes the keys of an answer. It takes a part of the budget for all of them first, so that an answer that is
// too large is refused early.
func (s *kvService) encode(ctx context.Context, p *parts) (*encodedRange, error) {
	expected, err := s.expectedBytes(ctx, p)
	if err != nil {
		return nil, err
	}
	client := s.clients.reader(ctx)
	claimed, err := s.claim(ctx, client, expected)
	if err != nil {
		return nil, err
	}
	defer func() { s.release(client, claimed) }()
	out := &encodedRange{}
	for len(p.kvs) > 0 {
		var data []byte
		err := s.turns.encode(ctx, func() (err error) {
			data, err = p.next()
			return err
		})
		held := int64(cap(data))
		switch {
		case err != nil:
		case claimed >= held:
			claimed -= held
		case !s.budget.Take(held): // the later keys are larger than the first ones
			err = s.budget.answerTooLarge(int64(out.kvs.Len()) + held)
		default:
			client.held[ofAnswers].Add(held)
		}
		if err != nil {
			out.free()
			return nil, err
		}
		out.kvs = append(out.kvs, s.budget.lendTo(client, data, held, func() { reuse(data) }))
	}
	out.keys = p.keys
	return out, nil
}

// expectedBytes is about how much memory the parts of an answer will take.
func (s *member) expectedBytes(ctx context.Context, p *parts) (int64, error) {
	if filters(&p.pages.request) {
		return 2 * partBytes, nil // nobody knows how many keys pass
	}
	wanted := min(p.pages.wanted, math.MaxInt-int64(len(p.kvs))) + int64(len(p.kvs))
	size, err := s.turns.measure(ctx, s.store, &p.pages.request, p.kvs, int(wanted), false)
	return int64(size.bytes*partBytes/(partBytes-pageBytes)) + partBytes, err
}

// claim takes a part of the budget for an answer, and of what its client may have, or returns the client's error. The
// caller calls release.
func (s *member) claim(ctx context.Context, c *client, bytes int64) (int64, error) {
	copies := int64(1)
	if overHTTP(ctx) {
		copies = copiesOverHTTP
	}
	if err := s.awaitRead(ctx, c, bytes*copies); err != nil {
		return 0, err
	}
	if s.budget.Await(ctx, bytes*copies) {
		s.release(c, bytes*(copies-1)) // see countOverHTTP
		return bytes, nil
	}
	c.held[ofAnswers].Add(-bytes * copies)
	if err := contextError(ctx); err != nil {
		return 0, err
	}
	return 0, s.budget.answerTooLarge(bytes * copies)
}

// claimWhole takes a part of the budget for operations that are answered as a whole: transactions that only read, and
// ranges in an order for which all keys are needed at once. The caller calls done at the end.
func (s *member) claimWhole(ctx context.Context, op kv.Op) (done func(), err error) {
	d, err := s.demandOf(ctx, op)
	if err != nil {
		return nothingHeld, err
	}
	return s.claimAnswer(ctx, d)
}

func (s *member) claimAnswer(ctx context.Context, d demand) (done func(), err error) {
	if d.answerBytes == 0 {
		return nothingHeld, nil
	}
	client := s.clients.reader(ctx)
	claimed, err := s.claim(ctx, client, d.answerBytes)
	return func() { s.release(client, claimed) }, err
}

// A key of an answer takes this much in the store's form and as a message, besides its own bytes.
const (
	keyInStoreBytes  = 160 // twice the size of a kv.KeyValue: a slice that grows has room for more
	keyInAnswerBytes = 144
)

// demandOfRange estimates what it takes to answer a range as a whole, or to delete it and answer what was there.
func (s *member) demandOfRange(ctx context.Context, r kv.RangeRequest, deletes bool) (d demand, err error) {
	if len(r.RangeEnd) == 0 || r.CountOnly {
		return demand{}, nil
	}
	limit := r.Limit
	r.Limit, r.KeysOnly = 0, r.KeysOnly && r.SortTarget != kv.SortByValue
	sample, err := s.store.Page(r, pageBytes)
	if err != nil {
		return demand{}, nil // it comes again
	}
	if deletes {
		d.deletedKeys = int64(len(sample.KVs))
	}
	if !sample.More {
		return d, nil
	}
	size, err := s.turns.measure(ctx, s.store, &r, sample.KVs, math.MaxInt, deletes)
	if err != nil {
		return demand{}, err
	}
	found, answered := size.keys, size.keys
	if limit > 0 {
		answered = min(answered, float64(limit))
		found = min(found, 2*answered) // the store drops the others on its way
	}
	if r.SortOrder == kv.SortNone && !filters(&r) {
		found = answered
	}
	each, inStore := size.bytes/size.keys, float64(keyInStoreBytes)
	if s.config.OpenStore != nil {
		inStore += each // from a disk each value is a copy
	}
	d.answerBytes = int64(found*inStore + answered*(keyInAnswerBytes+each))
	if deletes {
		d.deletedKeys = int64(size.keys)
	}
	return d, nil
}
