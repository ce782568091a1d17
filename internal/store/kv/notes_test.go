package kv

import (
	"testing"

	"github.com/balsa-raft/balsa"
)

// TestRejectedCommandWritesNoNote: a store can be reopened after its first command of a kind was rejected.
func TestRejectedCommandWritesNoNote(t *testing.T) {
	for _, c := range []Command{
		{Alarm: &AlarmRequest{Alarm: Alarm{Type: 3, Member: 1}}},
		{LeaseGrant: &LeaseGrantRequest{ID: 1, TTL: leaseTTLMax + 1}},
		{KeepLeases: &KeepLeasesRequest{Member: 1}},
	} {
		disk := newMemDisk()
		s, err := Open(disk, 1<<20)
		if err == nil {
			err = s.Apply(func(yield func(balsa.Entry[Command, Response]) bool) {
				yield(balsa.NewEntry[Command, Response](1, 1, c, nil))
			})
		}
		if err != nil {
			t.Fatal(err)
		}
		_ = disk.Notes(func(name string, value []byte) error {
			t.Errorf("there is the note %q: %x", name, value)
			return nil
		})
	}
}
