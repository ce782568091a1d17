package kv

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
)

// TestCounts: a store counts its keys, even after a restore, and notifies an observer of each command.
func TestCounts(t *testing.T) {
	s := newStore()
	var rejections []error
	s.Observe(func(_ Command, err error, took time.Duration) {
		if took < 0 {
			t.Errorf("a command took %v", took)
		}
		rejections = append(rejections, err)
	})
	a, b := &PutRequest{Key: []byte("a"), Value: []byte("12")}, &PutRequest{Key: []byte("b")}
	commands := []Command{
		{Put: a}, {Put: a}, {Put: b}, {LeaseGrant: &LeaseGrantRequest{ID: 1, TTL: 9}},
		{Put: &PutRequest{Key: []byte("c"), Lease: 1}},
		{Put: &PutRequest{Key: []byte("d"), Lease: 2}}, // no such lease
		{Txn: &TxnRequest{Success: []Op{{Put: b}, {Range: &RangeRequest{Key: []byte("a")}}}}},
		{DeleteRange: &DeleteRangeRequest{Key: []byte("a")}},
		{LeaseRevoke: &LeaseRevokeRequest{ID: 1}},
	}
	if err := s.Apply(func(yield func(balsa.Entry[Command, Response]) bool) {
		for i, c := range commands {
			if !yield(balsa.NewEntry(balsa.Index(i+1), 1, c, func(Response) {})) {
				return
			}
		}
	}); err != nil {
		t.Fatal(err)
	}
	want := Counts{Keys: 1, Ranges: 1, Puts: 5, Deletes: 2, Txns: 1, PutBytes: 9}
	if got := s.Counts(); got != want {
		t.Errorf("%+v, not %+v", got, want)
	}
	for i, err := range rejections {
		if (i == 5) != errors.Is(err, ErrLeaseNotFound) {
			t.Errorf("command %d: %v", i, err)
		}
	}
	if len(rejections) != len(commands) {
		t.Errorf("observed %d commands, want %d", len(rejections), len(commands))
	}
	write, err := s.Snapshot()
	var snapshot bytes.Buffer
	if err == nil {
		err = write(&snapshot)
	}
	again := newStore()
	if err == nil {
		err = again.Restore(&snapshot)
	}
	if err != nil || again.Counts().Keys != 1 {
		t.Errorf("%+v after a restore: %v", again.Counts(), err)
	}
}
