package disk

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

const coldKeys = 400

// coldStore is a store whose reads each take a millisecond of simulated time, and an oracle with the same keys.
type coldStore struct {
	*watchedStore
	want        *kv.Store
	reads       atomic.Int64
	failingRead int64
}

// coldKey is long, so that few keys share a block.
func coldKey(i int) []byte {
	return fmt.Appendf(nil, "%03d%s", i*151%coldKeys, strings.Repeat("k", 2000))
}

func onColdStore(t *testing.T, test func(*testing.T, *coldStore)) {
	synctest.Test(t, func(t *testing.T) {
		fs := memfs.New()
		s := &coldStore{watchedStore: openWatchedStore(t, Options{FS: fs, Dir: "d"}), want: memdisk.NewStore()}
		s.applyToBoth(2*coldKeys, func(i int) kv.Command {
			value := make([]byte, []int{0, 10, 300, 300, 9000, 9000, 9000}[i%7])
			if i%199 == 50 {
				value = make([]byte, 2*parallelValueBytesMax)
			}
			rand.NewChaCha8([32]byte{byte(i), byte(i >> 8)}).Read(value)
			return kv.Command{Put: &kv.PutRequest{Key: coldKey(i), Value: value}}
		})
		s.applyToBoth(1, func(int) kv.Command { return deleteCommand("100", "140") })
		s.restart()
		noError(t, s.Sync()) // until the first write, the staging file system serializes reads
		synctest.Wait()
		fs.SetHook(func(op memfs.Op, name string) error {
			if op == memfs.OpReadAt && pebblefmt.IsTable(name) {
				if time.Sleep(time.Millisecond); s.reads.Add(1) == s.failingRead {
					return syscall.EIO
				}
			}
			return nil
		})
		defer fs.SetHook(nil)
		test(t, s)
	})
}

func (s *coldStore) applyToBoth(n int, command func(i int) kv.Command) {
	applyCommands(s.t, s.Store, n, command)
	applyCommands(s.t, s.want, n, command)
}

// expectParallel checks that f has at least three reads in flight on average.
func (s *coldStore) expectParallel(f func()) {
	start, before := time.Now(), s.reads.Load()
	f()
	if took, reads := time.Since(start), s.reads.Load()-before; reads < 50 || took.Milliseconds()*3 > reads {
		s.t.Errorf("%d reads take %v", reads, took)
	}
}

func (s *coldStore) expectRange(r kv.RangeRequest) {
	r.Key, r.RangeEnd = []byte{0}, []byte{0}
	got, err := s.Range(r)
	if want, _ := s.want.Range(r); err != nil || !reflect.DeepEqual(got, want) {
		s.t.Errorf("%+v returns other keys than the oracle: %d instead of %d, %v", r, len(got.KVs), len(want.KVs), err)
	}
}

func TestColdScan(t *testing.T) {
	onColdStore(t, func(t *testing.T, s *coldStore) {
		s.expectRange(kv.RangeRequest{KeysOnly: true}) // the blocks of keys are read one by one
		s.expectParallel(func() { s.expectRange(kv.RangeRequest{}) })
		for limit := range int64(40) {
			s.expectRange(kv.RangeRequest{Limit: limit, Revision: coldKeys + limit})
		}
	})
}

func TestColdEvents(t *testing.T) {
	onColdStore(t, func(t *testing.T, s *coldStore) {
		r := s.reader()
		noError(t, r.Changes(1, 1e6, false, func([]byte, *kv.Stored) bool { return true })) // caches the keys
		noError(t, r.Close())
		s.expectParallel(func() {
			for _, end := range []string{"", "020"} {
				got, want := eventsIn(t, s.Store, "", end, 1, 1e6, 1e6), eventsIn(t, s.want, "", end, 1, 1e6, 1e6)
				if !reflect.DeepEqual(got, want) {
					t.Errorf("the events differ from the oracle's: %d instead of %d", len(got), len(want))
				}
			}
		})
	})
}

// TestColdApply: each key is written twice in a batch, so a stale prefetched version would show.
func TestColdApply(t *testing.T) {
	onColdStore(t, func(t *testing.T, s *coldStore) {
		put := func(i int) kv.Command { return putCommand(string(coldKey(i % 150))) }
		s.applyToBoth(10, put) // the first misses
		s.expectParallel(func() { s.applyToBoth(300, put) })
		s.expectRange(kv.RangeRequest{})
	})
}

// TestErrorOfAParallelRead: the caller must not get the bytes that the buffer had before.
func TestErrorOfAParallelRead(t *testing.T) {
	onColdStore(t, func(t *testing.T, s *coldStore) {
		s.expectRange(kv.RangeRequest{KeysOnly: true})
		s.failingRead = s.reads.Load() + 30
		if _, err := s.Range(kv.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}); err == nil {
			t.Error("the range succeeds")
		}
	})
}
