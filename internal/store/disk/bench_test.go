package disk

import (
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/base/cputime"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

var (
	benchKeys  = flag.Int("keys", 0, "how many keys TestSpeed puts; 0: it is skipped")
	benchCache = flag.Int64("cache", 64, "MiB of TestSpeed's cache")
)

// speed measures a disk with many keys.
type speed struct {
	t      *testing.T
	d      kv.Disk
	s      *store
	state  kv.DiskState
	newest []kv.Stored // by the number of the key
	r      *rand.Rand
}

func speedKey(i int) string { return fmt.Sprintf("/registry/pods/default/%09d", i) }

// put commits a version of each key, in one batch. With find it first looks up the previous version, as a store does.
func (s *speed) put(keys []int, find bool) (time.Duration, error) {
	b := &kv.DiskBatch{}
	var read kv.DiskReader
	for _, i := range keys {
		s.state.Current++
		s.state.Index++
		c := kv.DiskChange{Key: speedKey(i), Before: s.newest[i]}
		if find {
			if read == nil {
				var err error
				if read, err = s.d.Read(); err != nil {
					return 0, err
				}
			}
			found, ok, err := read.Find(c.Key, s.state.Current, false)
			if err != nil || ok && found.ModRevision > c.Before.ModRevision {
				return 0, fmt.Errorf("found %+v, want %+v, %v", found, c.Before, err)
			}
		}
		now := &c.Now
		now.Value = make([]byte, 256)
		for j := 0; j < len(now.Value); j += 8 {
			binary.LittleEndian.PutUint64(now.Value[j:], s.r.Uint64())
		}
		now.Length, now.ModRevision = len(now.Value), s.state.Current
		now.CreateRevision, now.Version.Version = c.Before.CreateRevision, c.Before.Version.Version+1
		if now.Version.Version == 1 {
			now.CreateRevision = s.state.Current
			s.state.Keys++
		}
		s.state.Bytes += now.Bytes(len(c.Key))
		s.newest[i] = *now
		s.newest[i].Value = nil
		b.Changes = append(b.Changes, c)
	}
	if read != nil {
		read.Close()
	}
	b.State = s.state
	start := time.Now()
	err := s.d.Commit(b)
	return time.Since(start), err
}

// puts puts n keys in batches, and reports the cost, including the resulting compactions.
func (s *speed) puts(name string, n, batch int, find bool, key func(i int) int) {
	before, start, written := cputime.Used(), time.Now(), s.written()
	var took []time.Duration
	keys := make([]int, 0, batch)
	for i := range n {
		if keys = append(keys, key(i)); len(keys) == batch || i == n-1 {
			d, err := s.put(keys, find)
			if err != nil {
				s.t.Fatal(err)
			}
			took, keys = append(took, d), keys[:0]
		}
	}
	applied := cputime.Used()
	for m := s.s.db.Metrics(); m.Compact.NumInProgress > 0 || m.Flush.NumInProgress > 0; m = s.s.db.Metrics() {
		time.Sleep(10 * time.Millisecond)
	}
	each := func(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1000 / float64(n) }
	var sum, most time.Duration
	for _, d := range took {
		sum, most = sum+d, max(most, d)
	}
	s.t.Logf("%-28s %6.1f us of CPU a put (%.1f until the last Commit), %.1f us in Commit, longest %v, "+
		"%.1f bytes written a byte, %v", name, each(cputime.Used()-before), each(applied-before), each(sum), most,
		float64(s.written()-written)/float64(n*290), time.Since(start).Round(time.Millisecond))
}

func (s *speed) written() uint64 {
	m := s.s.db.Metrics()
	total := m.Total()
	return total.TableBytesFlushed + total.TableBytesCompacted + total.BlobBytesFlushed + total.BlobBytesCompacted
}

// reads reports what a read costs.
func (s *speed) reads(name string, n int, f func(r kv.DiskReader) error) {
	before, start := cputime.Used(), time.Now()
	for range n {
		r, err := s.d.Read()
		if err != nil {
			s.t.Fatal(err)
		}
		if err := f(r); err != nil {
			s.t.Fatal(err)
		}
		r.Close()
	}
	s.t.Logf("%-28s %8.1f us of CPU, %8.1f us", name, float64((cputime.Used()-before).Nanoseconds())/1000/float64(n),
		float64(time.Since(start).Nanoseconds())/1000/float64(n))
}

// TestSpeed: go test -run Speed -v -keys 1000000
func TestSpeed(t *testing.T) {
	if *benchKeys == 0 {
		t.Skip("-keys is 0")
	}
	n := *benchKeys
	dir, err := os.MkdirTemp("", "speed")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	open := func() *speed {
		start := time.Now()
		d, err := Open(Options{Dir: dir + "/d", CacheBytes: *benchCache << 20})
		if err != nil {
			t.Fatal(err)
		}
		t.Logf("opened in %v", time.Since(start))
		return &speed{t: t, d: d, s: d.(*store), state: d.State(), newest: make([]kv.Stored, n),
			r: rand.New(rand.NewPCG(1, 1))}
	}
	s := open()
	order := s.r.Perm(n)
	s.puts("new keys, 16 a batch", n/2, 16, false, func(i int) int { return order[i] })
	s.puts("new keys, 256 a batch, looked for", n-n/2, 256, true, func(i int) int { return order[n/2+i] })
	old := s.state.Current
	random := func(int) int { return s.r.IntN(n) }
	s.puts("overwrites, 16, numbers known", n/8, 16, false, random)
	s.puts("overwrites, 16", n/8, 16, true, random)
	s.puts("overwrites, 256", n/8, 256, true, random)
	s.readAll(old)

	start, before, steps, longest := time.Now(), cputime.Used(), 0, time.Duration(0)
	for more := true; more; steps++ {
		step := time.Now()
		if more, err = s.d.Trim(s.state.Current, 1024); err != nil {
			t.Fatal(err)
		}
		longest = max(longest, time.Since(step))
	}
	t.Logf("trim: %v in %d steps, longest %v, %v of CPU", time.Since(start), steps, longest, cputime.Used()-before)
	start = time.Now()
	if err := s.d.Sync(); err != nil {
		t.Fatal(err)
	}
	t.Logf("sync: %v", time.Since(start))
	if err := s.d.Close(); err != nil {
		t.Fatal(err)
	}
	s = open()
	s.readAll(s.state.Current - 1000)
	if err := s.d.Close(); err != nil {
		t.Fatal(err)
	}
}

func (s *speed) readAll(old int64) {
	n := len(s.newest)
	current := s.state.Current
	for _, at := range []struct {
		name     string
		revision int64
	}{{"newest", current}, {"old", old}} {
		for _, value := range []bool{false, true} {
			name := fmt.Sprintf("%s, value %v", at.name, value)
			s.reads("Find "+name, 5000, func(r kv.DiskReader) error {
				_, _, err := r.Find(speedKey(s.r.IntN(n)), at.revision, value)
				return err
			})
			s.reads("100 keys "+name, 500, func(r kv.DiskReader) error {
				left := 100
				return r.Scan(speedKey(s.r.IntN(n)), "", at.revision, value, func([]byte, *kv.Stored) bool {
					left--
					return left > 0
				})
			})
		}
		s.reads("Count all, "+at.name, 100, func(r kv.DiskReader) error {
			_, err := r.Count("/registry/", "/registry0", at.revision)
			return err
		})
		s.reads("Count from a key on, "+at.name, 100, func(r kv.DiskReader) error {
			_, err := r.Count(speedKey(s.r.IntN(n)), "/registry0", at.revision)
			return err
		})
	}
	s.reads("1000 changes", 20, func(r kv.DiskReader) error {
		from := 2 + s.r.Int64N(current-1000)
		return r.Changes(from, from+999, true, func([]byte, *kv.Stored) bool { return true })
	})
	s.reads("all changes", 1, func(r kv.DiskReader) error {
		return r.Changes(0, current, true, func([]byte, *kv.Stored) bool { return true })
	})
	s.reads("all versions", 1, func(r kv.DiskReader) error {
		return r.Versions(0, "", 0, 0, true, func([]byte, *kv.Stored) bool { return true })
	})
}
