package disk

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

func valueOfLength(i, length int) []byte {
	value := make([]byte, length)
	rand.NewChaCha8([32]byte{byte(i)}).Read(value)
	return value
}

// TestConcurrentReadsOfLongValues: each read in flight holds a value's size in buffers that no budget covers.
func TestConcurrentReadsOfLongValues(t *testing.T) {
	const keys, length, readers = 48, 2 * longValueBytesMin, 12
	synctest.Test(t, func(t *testing.T) {
		fs := memfs.New()
		o := Options{FS: fs, Dir: "d", CacheBytes: cacheBytesPerHolder, MemtableBytes: 1 << 20}
		s := openWatchedStore(t, o)
		applyCommands(t, s.Store, keys, func(i int) kv.Command {
			return kv.Command{Put: &kv.PutRequest{Key: fmt.Appendf(nil, "%02d", i), Value: valueOfLength(i, length)}}
		})
		s.restart()
		noError(t, s.Sync())
		synctest.Wait()

		var mu sync.Mutex
		var inFlight, most int
		count := func(change int) {
			mu.Lock()
			defer mu.Unlock()
			inFlight += change
			most = max(most, inFlight)
		}
		fs.SetHook(func(op memfs.Op, name string) error {
			if op == memfs.OpReadAt && strings.HasSuffix(name, pebblefmt.BlobSuffix) {
				count(1)
				time.Sleep(time.Millisecond)
				count(-1)
			}
			return nil
		})
		defer fs.SetHook(nil)

		var all sync.WaitGroup
		for range readers {
			all.Go(func() {
				got, err := s.Range(kv.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
				if err != nil || len(got.KVs) != keys {
					t.Errorf("the range returns %d keys, %v", len(got.KVs), err)
				}
				for i := range got.KVs {
					if !bytes.Equal(got.KVs[i].Value, valueOfLength(i, length)) {
						t.Errorf("key %d has another value", i)
					}
				}
			})
		}
		all.Wait()
		if most != 3 {
			t.Errorf("%d reads of long values run at a time, want one holder and two copies", most)
		}
		if n := len(s.disk.(*store).dataDir.longReads.holders); n > 0 {
			t.Errorf("%d closed readers still count as holders", n)
		}
	})
}

func BenchmarkRangeOfLongValues(b *testing.B) {
	for _, length := range []int{longValueBytesMin / 2, longValueBytesMin, 1 << 20} {
		b.Run(fmt.Sprint(length), func(b *testing.B) {
			d, err := Open(Options{Dir: b.TempDir()})
			noError(b, err)
			s, err := kv.Open(d, 1<<20)
			noError(b, err)
			defer s.Close()
			const total = 128 << 20
			applyCommands(b, s, total/length, func(i int) kv.Command {
				put := &kv.PutRequest{Key: fmt.Appendf(nil, "%04d", i), Value: valueOfLength(i, length)}
				return kv.Command{Put: put}
			})
			noError(b, s.Sync())
			b.SetBytes(8 * int64(length))
			for i := 0; b.Loop(); i++ {
				from := fmt.Appendf(nil, "%04d", i*8%(total/length))
				_, err := s.Range(kv.RangeRequest{Key: from, RangeEnd: []byte{0}, Limit: 8})
				noError(b, err)
			}
		})
	}
}
