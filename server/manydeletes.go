package server

import (
	"context"

	"github.com/balsa-raft/balsa/kv"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// A command that deletes many keys has something of each in memory until all of them are deleted, on every member. All
// members execute it at the same time, and again after a start: one that is too large for them would end the cluster.

const (
	// manyKeys is how many keys a command may delete without a part of the budget.
	manyKeys = 10_000
	// deletedOnDisk and deletedInMemory are how many bytes a deleted key takes meanwhile, with a name of 32 bytes. In
	// memory it is much less, because the key is there before.
	deletedOnDisk, deletedInMemory = 1250, 250
)

// claimWrite takes parts of the budget for the answer to a write, if that is large, and for the keys that it deletes.
// The caller calls done at the end.
func (s *member) claimWrite(ctx context.Context, op kv.Op) (done func(), err error) {
	d, err := s.demandOf(ctx, op)
	if err != nil {
		return nothingHeld, err
	}
	answered, err := s.claimAnswer(ctx, d)
	if err != nil {
		return nothingHeld, err
	}
	deleted, err := s.claimDeletes(ctx, d.deletedKeys)
	if err != nil {
		answered()
		return nothingHeld, err
	}
	return func() { deleted(); answered() }, nil
}

func (s *member) claimDeletes(ctx context.Context, keys int64) (done func(), err error) {
	if keys <= manyKeys {
		return nothingHeld, nil
	}
	bytes := s.deletedBytes(keys)
	if s.budget.Await(ctx, bytes) {
		return func() { s.budget.Give(bytes) }, nil
	}
	if err := contextError(ctx); err != nil {
		return nothingHeld, err
	}
	s.budget.refused[refusedWrite].Add(1)
	return nothingHeld, status.Errorf(codes.ResourceExhausted, "balsa: to delete %d keys at once takes %d MiB of "+
		"memory on each member, and this one has %d MiB left for that: nothing was deleted, delete the range in parts",
		keys, bytes>>20+1, max(0, s.budget.Room()-s.budget.Held())>>20)
}

func (s *member) deletedBytes(keys int64) int64 {
	if s.config.OpenStore != nil {
		return keys * deletedOnDisk
	}
	return keys * deletedInMemory
}

// demand is what an operation takes beside its request, as the store is now.
type demand struct {
	answerBytes int64 // 0 for an answer that is small, or made in parts
	deletedKeys int64 // at most
}

// demandOf looks at each range of an operation once: a large one takes a while.
func (s *member) demandOf(ctx context.Context, op kv.Op) (d demand, err error) {
	switch {
	case op.Range != nil:
		return s.demandOfRange(ctx, *op.Range, false)
	case op.DeleteRange != nil && len(op.DeleteRange.RangeEnd) > 0:
		r := kv.RangeRequest{Key: op.DeleteRange.Key, RangeEnd: op.DeleteRange.RangeEnd}
		if op.DeleteRange.PrevKV {
			return s.demandOfRange(ctx, r, true)
		}
		d.deletedKeys, err = s.countKeys(r)
		return d, clientError(err)
	case op.Txn != nil:
		success, err := s.demandOfAll(ctx, op.Txn.Success)
		if err != nil {
			return demand{}, err
		}
		failure, err := s.demandOfAll(ctx, op.Txn.Failure)
		return demand{
			max(success.answerBytes, failure.answerBytes), max(success.deletedKeys, failure.deletedKeys),
		}, err
	}
	return demand{}, nil
}

func (s *member) demandOfAll(ctx context.Context, ops []kv.Op) (all demand, err error) {
	for _, op := range ops {
		d, err := s.demandOf(ctx, op)
		if err != nil {
			return demand{}, err
		}
		all.answerBytes += d.answerBytes
		all.deletedKeys += d.deletedKeys
	}
	return all, nil
}
