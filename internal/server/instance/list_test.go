package instance

import (
	"context"
	"errors"
	"io"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/balsa-raft/balsa/internal/server/call/ranges"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// observedDisk counts what is read from a disk.
type observedDisk struct {
	kv.Disk
	scans, keys, values, versionScans atomic.Int64
	afterScan                         atomic.Pointer[func()]
}

type observedReader struct {
	kv.DiskReader
	disk *observedDisk
}

func (d *observedDisk) Read() (kv.DiskReader, error) {
	r, err := d.Disk.Read()
	return observedReader{r, d}, err
}

func (r observedReader) Scan(from, end string, revision int64, value bool, visit func([]byte, *kv.Stored) bool) error {
	r.disk.scans.Add(1)
	if f := r.disk.afterScan.Load(); f != nil {
		defer (*f)()
	}
	return r.DiskReader.Scan(from, end, revision, value, func(key []byte, v *kv.Stored) bool {
		r.disk.keys.Add(1)
		if value {
			r.disk.values.Add(1)
		}
		return visit(key, v)
	})
}

func (r observedReader) Versions(
	floor int64, from string, mod int64, sub int32, value bool, f func([]byte, *kv.Stored) bool,
) error {
	r.disk.versionScans.Add(1)
	return r.DiskReader.Versions(floor, from, mod, sub, value, f)
}

// listKeys is the number of keys of startForLists. They take 4 MB.
const listKeys = 1000

func startForLists(t *testing.T) (*testServer, *observedDisk) {
	d := &observedDisk{}
	s := start(t, func(c *Config) {
		diskStore(c)
		open := c.OpenStore
		c.OpenStore = func() (_ kv.Disk, err error) {
			d.Disk, err = open()
			return d, err
		}
		c.HeartbeatInterval, c.ElectionTimeout = 100*time.Millisecond, time.Second
	})
	fill(t, s, listKeys, 4000)
	s.setCapacity(64 << 20)
	return s, d
}

func (s *testServer) list(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	return pb.NewKVClient(s.conn).Range(ctx, r, grpc.MaxCallRecvMsgSize(math.MaxInt32))
}

// deleteAndCompact deletes all keys, and frees all that is not pinned.
func (s *testServer) deleteAndCompact(t *testing.T) {
	caller{t, s.conn}.mustCall("DeleteRange", allKeys)
	revision, _ := s.Store.Revision()
	if _, err := pb.NewKVClient(s.conn).Compact(t.Context(), &pb.CompactionRequest{Revision: revision}); err != nil {
		t.Error(err)
	}
	for s.Store.Trim() {
	}
}

// TestListReadsOnce: a list reads each key once, in one scan per part, and no old versions.
func TestListReadsOnce(t *testing.T) { simulate(t, testListReadsOnce) }

func testListReadsOnce(t *testing.T) {
	s, d := startForLists(t)
	synctest.Wait() // the writes have started scans that build the key filter
	d.scans.Store(0)
	d.keys.Store(0)
	for _, limit := range []int64{1, 20, 500, listKeys} {
		r := everything()
		r.Limit = limit
		if got, err := s.list(t.Context(), r); err != nil || int64(len(got.Kvs)) != limit {
			t.Fatalf("%d of %d keys: %v", len(got.GetKvs()), limit, err)
		}
		scans, keys, parts := d.scans.Swap(0), d.keys.Swap(0), 1+limit*4100/grpcmem.PartBytes
		if scans > parts || keys > limit+scans || d.versionScans.Load() > 0 {
			t.Errorf("%d keys take %d scans of %d keys, and %d of versions", limit, scans, keys, d.versionScans.Load())
		}
	}
}

// TestListIsMeasuredExactly: the reservation equals the memory of the response, whatever the sizes of the first keys.
func TestListIsMeasuredExactly(t *testing.T) { simulate(t, testListIsMeasuredExactly) }

func testListIsMeasuredExactly(t *testing.T) {
	s := start(t, nil)
	fill(t, s, 21_000, 100)
	fill(t, s, 200, 2000)
	fill(t, s, 2, grpcmem.PartBytes)
	for _, r := range []kv.RangeRequest{{}, {Limit: 5000}, {KeysOnly: true}, {MinModRevision: 160}, {Revision: 50}} {
		r.Key, r.RangeEnd = []byte("/"), []byte{0}
		pages, err := ranges.NewPager(t.Context(), s.Store, r)
		if err != nil {
			t.Fatal(err)
		}
		out := &ranges.Response{}
		layout, err := pages.Measure(out, math.MaxInt64)
		if err == nil {
			err = pages.Read(out, nil)
		}
		pages.Unpin()
		measured := layout.Bytes
		if layout.Used != int64(out.KVs.Len()) {
			t.Errorf("%+v: measured fields of %d bytes, and wrote %d", r, layout.Used, out.KVs.Len())
		}
		if err != nil || measured != out.Bytes() || measured > int64(out.KVs.Len()*5/4+grpcmem.PartBytes) {
			t.Errorf("%+v: measured %d bytes, allocated %d, used %d: %v", r, measured, out.Bytes(), out.KVs.Len(), err)
		}
	}
}

// TestListsShareTheBudget: lists that fit only one at a time all finish. One that never fits reads few values.
func TestListsShareTheBudget(t *testing.T) { simulate(t, testListsShareTheBudget) }

func testListsShareTheBudget(t *testing.T) {
	s, d := startForLists(t)
	s.setCapacity(3 << 20)
	_, err := s.list(t.Context(), everything())
	expectMemoryLimit(t, "a list that exceeds the budget", err)
	if values := d.values.Load(); values > listKeys/8 {
		t.Errorf("the rejected list read %d values", values)
	}
	s.setCapacity(7 << 20)
	d.afterScan.Store(new(func() { time.Sleep(time.Millisecond) })) // so that the lists interleave
	var lists sync.WaitGroup
	for range 6 {
		lists.Go(func() {
			if _, err := s.list(t.Context(), everything()); err != nil {
				t.Error(err)
			}
		})
	}
	lists.Wait()
	s.expectNothingHeld(t)
}

// TestCompactionOvertakesList: the keys and the count are those of the revision at the start.
func TestCompactionOvertakesList(t *testing.T) { simulate(t, testCompactionOvertakesList) }

func testCompactionOvertakesList(t *testing.T) {
	s, d := startForLists(t)
	overtakeNext := func() (revision int64) {
		fill(t, s, listKeys, 1000)
		d.afterScan.Store(new(func() {
			d.afterScan.Store(nil)
			s.deleteAndCompact(t)
		}))
		revision, _ = s.Store.Revision()
		return revision
	}
	for _, explicit := range []bool{false, true} {
		r, revision := everything(), overtakeNext()
		r.Limit = 600
		if explicit {
			r.Revision = revision
		}
		got, err := s.list(t.Context(), r)
		if err != nil || len(got.Kvs) != 600 || got.Count != listKeys || got.Header.Revision != revision {
			t.Errorf("%v: %d of %d keys, %v: %v", r, len(got.GetKvs()), got.GetCount(), got.GetHeader(), err)
		}
	}
	overtakeNext()
	_, text := post(t, s.address(), "/v3/kv/range", `{"key": "AA==", "range_end": "AA=="}`)
	if keys := strings.Count(text, `"key"`); keys != listKeys {
		t.Errorf("%d keys over HTTP: %.200s", keys, text)
	}
	s.expectNothingHeld(t)
}

// stalledRangeStream returns a stream of all keys whose handler waits for the client.
func stalledRangeStream(t *testing.T, s *testServer) pb.KV_RangeStreamClient {
	conn := dial(t, s.address(), grpc.WithStaticStreamWindowSize(64<<10))
	stream, err := pb.NewKVClient(conn).RangeStream(t.Context(), everything())
	if err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Millisecond)
	return stream
}

// TestRangeStreamPin: a stream survives a compaction, unless its client would delay the freeing of space for long.
func TestRangeStreamPin(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		stall, perPart time.Duration
		compact, freed bool
		want           error
	}{
		"short stall":   {stall: 20 * time.Second, compact: true, want: io.EOF},
		"long stall":    {stall: 40 * time.Second, compact: true, freed: true, want: rpctypes.ErrGRPCCompacted},
		"slow client":   {perPart: 5 * time.Second, compact: true, want: rpctypes.ErrGRPCCompacted},
		"no compaction": {stall: 40 * time.Second, perPart: time.Second, want: io.EOF},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				s, _ := startForLists(t)
				stream := stalledRangeStream(t, s)
				if test.compact {
					s.deleteAndCompact(t)
				}
				time.Sleep(test.stall)
				if size := s.Store.Size(); size < 1<<20 != test.freed {
					t.Errorf("the store has %d bytes", size)
				}
				keys := 0
				part, err := stream.Recv()
				for ; err == nil; part, err = stream.Recv() {
					keys += len(part.RangeResponse.Kvs)
					time.Sleep(test.perPart)
				}
				if !errors.Is(err, test.want) || err == io.EOF && keys != listKeys {
					t.Errorf("after %d keys: %v, want %v", keys, err, test.want)
				}
				s.expectNothingHeld(t)
			})
		})
	}
}

func TestRangeStreamOfLargeValues(t *testing.T) {
	simulate(t, func(t *testing.T) {
		s := start(t, nil)
		fill(t, s, 3, grpcmem.PartBytes)
		stream := stalledRangeStream(t, s)
		for i := range 3 {
			if part, err := stream.Recv(); err != nil || len(part.RangeResponse.Kvs) != 1 {
				t.Fatalf("part %d has %d keys: %v", i, len(part.GetRangeResponse().GetKvs()), err)
			}
		}
		s.expectNothingHeld(t)
	})
}

func TestStalledRangeStreamDoesNotDelayClose(t *testing.T) {
	simulate(t, func(t *testing.T) {
		s, _ := startForLists(t)
		stalledRangeStream(t, s)
		started := time.Now()
		if err := s.Close(); err != nil || time.Since(started) > 5*closeGrace {
			t.Errorf("Close took %v: %v", time.Since(started), err)
		}
	})
}
