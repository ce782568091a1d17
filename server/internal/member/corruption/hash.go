package corruption

import (
	"context"

	"github.com/balsa-raft/balsa/kv"
)

// HashSemaphore allows one hash at a time. A hash needs memory for all versions of all keys, so concurrent ones could
// exhaust it.
type HashSemaphore chan struct{}

func NewHashSemaphore() HashSemaphore { return make(HashSemaphore, 1) }

func (h HashSemaphore) Acquire(ctx context.Context) error {
	select {
	case h <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (h HashSemaphore) Release() { <-h }

// LocalHashKV hashes this member's own history, for the comparison with others.
func (s *Checker) LocalHashKV(ctx context.Context, revision int64) (kv.HashKVResponse, error) {
	if err := s.Hashes.Acquire(ctx); err != nil {
		return kv.HashKVResponse{}, err
	}
	defer s.Hashes.Release()
	return s.Store.HashKV(revision)
}
