package kv

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// TestReadersDuringApply: one goroutine applies transactions that write or delete many keys at once, and
// compactions that leave no history. Meanwhile every read sees all of one transaction and nothing of the next.
// There are so many keys that reads and commands release the lock in their middle.
func TestReadersDuringApply(t *testing.T) {
	long.Sweep(t)
	eachStoreFor(t, 60, readersDuringApply)
}

func TestReadersDuringApplyLong(t *testing.T) {
	long.Test(t)
	readersDuringApply(t, openEmpty(t, pebbleDisk, 1<<20), 60)
}

func readersDuringApply(t *testing.T, s *Store, rounds int) {
	const keys = 3 * scanChunk
	s.backend.partBytes = scanChunk * 200
	var done atomic.Bool
	var running sync.WaitGroup
	var reads atomic.Int64
	for range 3 {
		running.Go(func() {
			for !done.Load() && !t.Failed() {
				readAll(t, s, keys)
				reads.Add(1)
			}
		})
	}
	running.Go(func() {
		for !done.Load() {
			s.Trim() // Apply does little trimming
			runtime.Gosched()
		}
	})
	var all TxnRequest
	for i := range keys {
		all.Success = append(all.Success, putOp(fmt.Sprintf("k%06d", i), ""))
	}
	for round := range rounds {
		current, _ := s.Revision()
		fill := all
		fill.Success = slices.Clone(all.Success)
		for i := range fill.Success {
			p := *fill.Success[i].Put
			p.Value = fmt.Append(nil, round)
			fill.Success[i].Put = &p
		}
		batch := []Command{txn(fill), compact(current + 1), del("k", "l"), compact(current + 2)}
		if round%2 == 0 {
			batch = []Command{txn(fill), compact(current + 1)}
		}
		if err := s.Apply(slices.Values(entries(batch))); err != nil {
			t.Error(err)
		}
		for reads.Load() < int64(round) { // so that reads and writes overlap, regardless of scheduling
			s.Apply(slices.Values([]balsa.Entry[Command, Response]{}))
		}
	}
	done.Store(true)
	running.Wait()
	s.pins.mu.Lock()
	defer s.pins.mu.Unlock()
	if len(s.pins.set) > 0 {
		t.Errorf("pins are left: %v", s.pins.set)
	}
}

func readAll(t *testing.T, s *Store, keys int64) {
	everything := RangeRequest{Key: b("k"), RangeEnd: b("l")}
	got, err := s.Range(everything)
	if err != nil {
		t.Error(err)
		return
	}
	if got.Count != 0 && got.Count != keys || int64(len(got.KVs)) != got.Count {
		t.Errorf("at %d a read sees %d keys, and counts %d, of %d", got.Revision, len(got.KVs), got.Count, keys)
		return
	}
	for _, kv := range got.KVs {
		if kv.ModRevision != got.KVs[0].ModRevision || string(kv.Value) != string(got.KVs[0].Value) {
			t.Errorf("at %d a read sees %+v and %+v", got.Revision, kv, got.KVs[0])
			return
		}
	}
	// The same read at the revision that it reported must find the same, unless that revision is compacted.
	everything.Revision = got.Revision
	everything.CountOnly = true
	if again, err := s.Range(everything); !errors.Is(err, ErrCompacted) && (err != nil || again.Count != got.Count) {
		t.Errorf("at %d there were %d keys, then %d, %v", got.Revision, got.Count, again.Count, err)
	}
	// All reads of a transaction see the same revision.
	read := Op{Range: &RangeRequest{Key: b("k"), RangeEnd: b("l"), CountOnly: true}}
	both, err := s.ReadTxnContext(t.Context(), TxnRequest{Success: []Op{read, read}})
	if err != nil || both.Responses[0].Range.Count != both.Responses[1].Range.Count {
		t.Errorf("two reads of one transaction differ: %+v, %v", both.Responses, err)
	}
	if _, err := s.HashKV(0); err != nil {
		t.Error(err)
	}
	s.Size()
	s.Members()
}

// TestApplyLetsReadersIn: a read does not wait for the end of a batch, however long the batch is.
func TestApplyLetsReadersIn(t *testing.T) {
	s := newStore()
	var started, read atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		for !started.Load() {
			runtime.Gosched()
		}
		s.Members() // takes the lock
		read.Store(true)
	})
	n := 0
	s.Apply(func(yield func(balsa.Entry[Command, Response]) bool) {
		until := time.Now().Add(30 * time.Second) // a busy host may not schedule the reader
		for started.Store(true); !read.Load() && time.Now().Before(until); n++ {
			runtime.Gosched()
			yield(balsa.Entry[Command, Response]{Command: del("nothing")})
		}
	})
	if !read.Load() {
		t.Errorf("a read waited while %d commands were applied", n)
	}
	running.Wait()
}
