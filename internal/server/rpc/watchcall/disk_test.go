package watchcall

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/internal/store/watch"
)

// TestDiskStoreInGoroutines is for the race detector: streams start at different times, while keys are written.
func TestDiskStoreInGoroutines(t *testing.T) {
	d, err := disk.Open(disk.Options{Dir: t.TempDir(), UnsafeNoFsync: true, MemtableBytes: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	store, err := kv.Open(d, 64<<10)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	hub := watch.NewHub(store)
	hub.ReadInBackground()
	const keys, last = 200, 1500
	value := func(revision int64) string { return strings.Repeat(fmt.Sprintf("%5d", revision), 1000) }
	follow := func() {
		s := hub.NewStream(1 << 20)
		defer s.Close()
		s.Create(watch.Request{Key: []byte("quiet")})
		s.Create(watch.Request{RangeEnd: []byte{0}, Start: 2 + keys, Previous: true})
		for next := int64(2 + keys); next <= last; {
			r, ok := s.Next()
			if !ok {
				<-s.Wake()
			}
			for _, e := range r.Events {
				if e.Revision != next || !strings.HasSuffix(string(e.AppendField(nil, true)), value(next-keys)) {
					t.Errorf("got revision %d, want %d with its previous value", e.Revision, next)
					return
				}
				next++
			}
		}
	}
	var streams sync.WaitGroup
	for revision := int64(2); revision <= last; revision++ {
		put := kv.Command{Put: &kv.PutRequest{Key: fmt.Append(nil, revision%keys), Value: []byte(value(revision))}}
		if err := store.Apply(slices.Values([]balsa.Entry[kv.Command, kv.Response]{{Command: put}})); err != nil {
			t.Fatal(err)
		}
		if hub.Advance(); revision%300 == 2 {
			streams.Go(follow)
		}
	}
	streams.Wait()
}
