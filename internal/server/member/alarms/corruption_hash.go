package alarms

import (
	"context"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// LocalHashKV hashes this member's own history, for the comparison with others.
func (s *CorruptionChecker) LocalHashKV(ctx context.Context, revision int64) (kv.HashKVResponse, error) {
	if !s.Hashes.Acquire(ctx.Done()) {
		return kv.HashKVResponse{}, ctx.Err()
	}
	defer s.Hashes.Release()
	return s.Store.HashKV(revision)
}
