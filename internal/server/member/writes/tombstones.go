package writes

import (
	"context"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// A store in memory grows by a tombstone for each deleted key, on every member and again after a restart. So a delete
// that is too large would crash the whole cluster. A store on disk writes its tombstones in batches.

const (
	// ManyKeys is how many keys a command may delete without a charge.
	ManyKeys = 10_000
	// tombstoneBytes is the additional memory that a deleted key uses.
	tombstoneBytes = 250
)

// chargeTombstones charges the call for the keys that a write deletes.
func (s *Proposer) chargeTombstones(ctx context.Context, op kv.Op) error {
	if s.OnDisk {
		return nil
	}
	keys, err := s.deletedKeys(ctx, op)
	if err != nil || keys <= ManyKeys {
		return etcdapi.ClientError(err)
	}
	// Ranges of a transaction may overlap, and a key is deleted once.
	keys = min(keys, int64(s.Store.Counts().Keys))
	if err = budget.Of(ctx).Await(ctx, keys*tombstoneBytes); !etcdapi.IsShortOfMemory(err) {
		return etcdapi.ClientError(err)
	}
	s.Budget.CountShortOfMemory(admit.RejectedWrite, err)
	return etcdapi.MemoryLimitError(": to delete %d keys at once, %v: nothing was "+
		"deleted, delete the range in parts, or raise --memory", keys, err)
}

// deletedKeys returns an upper bound on the keys that an operation would delete from the current store.
func (s *Proposer) deletedKeys(ctx context.Context, op kv.Op) (int64, error) {
	if d := op.DeleteRange; d != nil && len(d.RangeEnd) > 0 {
		return s.countKeys(ctx, kv.RangeRequest{Key: d.Key, RangeEnd: d.RangeEnd})
	}
	if op.Txn == nil {
		return 0, nil
	}
	var branches [2]int64
	for i, ops := range [...][]kv.Op{op.Txn.Success, op.Txn.Failure} {
		for _, op := range ops {
			keys, err := s.deletedKeys(ctx, op)
			if err != nil {
				return 0, err
			}
			branches[i] += keys
		}
	}
	return max(branches[0], branches[1]), nil
}

func (s *Proposer) countKeys(ctx context.Context, r kv.RangeRequest) (int64, error) {
	r.CountOnly, r.Limit = true, 0
	counted, err := s.Store.RangeContext(ctx, r)
	s.Metrics.PagedRanges.Add(-1) // the store counted a range that no client requested
	return counted.Count, err
}
