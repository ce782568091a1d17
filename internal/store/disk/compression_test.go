package disk

import (
	"fmt"
	"testing"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestValuesAreCompressedOnceTheStoreIsLarge: each round writes more than the bound for uncompressed values.
func TestValuesAreCompressedOnceTheStoreIsLarge(t *testing.T) {
	const values, valueBytes = 300, 10_000
	s := openWatchedStore(t, Options{Dir: t.TempDir(), UnsafeNoFsync: true, CacheBytes: 1 << 20})
	var before uint64
	for round, wantRaw := range []bool{true, false} {
		applyCommands(t, s.Store, values, func(i int) kv.Command {
			return kv.Command{Put: &kv.PutRequest{Key: fmt.Append(nil, round, i), Value: make([]byte, valueBytes)}}
		})
		s.restart()
		size := s.disk.(*store).db.Metrics().BlobFiles.LiveSize
		if isRaw := size-before > values*valueBytes/2; isRaw != wantRaw {
			t.Errorf("round %d takes %d bytes", round, size-before)
		}
		before = size
	}
}
