package writes

import (
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

const (
	// shortKeyBytesMax is the longest key that is always accepted. A table of the store holds a thousand of them, and
	// keeps two in memory.
	shortKeyBytesMax = 4 << 10
	// Long keys are rejected once the store's in-memory keys take 1/keyMemoryShare of the memory. Compactions and the
	// MANIFEST take several times as much on top.
	keyMemoryShare = 32
)

// checkLongKeys rejects a put of a long key while the store has too many bytes of keys in memory. It could not
// evict them, and would need them again after a restart.
func (s *Proposer) checkLongKeys(op kv.Op) error {
	longest := longestPutKey(op)
	if longest <= shortKeyBytesMax || s.Disk.KeyMemory == nil {
		return nil
	}
	used, limit := s.Disk.KeyMemory(), s.MemoryBytes/keyMemoryShare
	if used < limit {
		return nil
	}
	return status.Errorf(codes.ResourceExhausted, "balsa: a key of %d bytes is rejected: the store keeps %d MiB "+
		"of keys in memory, and the limit is %d MiB, 1/%d of --memory: use keys of at most %d bytes, delete long "+
		"keys and compact, or raise --memory", longest, used>>20, limit>>20, keyMemoryShare, shortKeyBytesMax)
}

func longestPutKey(op kv.Op) (longest int) {
	if op.Put != nil {
		return len(op.Put.Key)
	}
	if op.Txn != nil {
		for _, branch := range [...][]kv.Op{op.Txn.Success, op.Txn.Failure} {
			for _, op := range branch {
				longest = max(longest, longestPutKey(op))
			}
		}
	}
	return longest
}
