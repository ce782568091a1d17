package kv

import (
	"bytes"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa"
)

// TestEndLeases: only the leases from before the call are ending, also after a restart and on a member that gets a
// snapshot. An ID that is granted again is a new lease.
func TestEndLeases(t *testing.T) {
	check := func(t *testing.T, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	grant := func(id int64) Command { return Command{LeaseGrant: &LeaseGrantRequest{ID: id, TTL: 60}} }
	for name, used := range map[string]testDisk{"simple": simpleDisk(), "pebble": pebbleDisk()} {
		t.Run(name, func(t *testing.T) {
			open := func() DurableStore {
				disk, err := used.open()
				check(t, err)
				s, err := Open(disk, 1000)
				check(t, err)
				return s
			}
			s, index := open(), balsa.Index(0)
			apply := func(commands ...Command) {
				for _, c := range commands {
					index++
					entry := balsa.NewEntry[Command, Response](index, 1, c, nil)
					check(t, s.Apply(slices.Values([]balsa.Entry[Command, Response]{entry})))
				}
			}
			expectEnding := func(s *Store, want ...int64) {
				t.Helper()
				isRenewable := func(id int64) bool { return !privateStore{s}.IsEnding(id) }
				if got := slices.DeleteFunc([]int64{1, 2, 3, 4}, isRenewable); !slices.Equal(got, want) {
					t.Fatalf("the ending leases are %v, want %v", got, want)
				}
			}
			apply(grant(1), grant(2))
			expectEnding(s.Store)
			check(t, privateStore{s.Store}.EndLeases())
			check(t, s.Sync())
			check(t, s.Close())

			s = open()
			defer s.Close()
			expectEnding(s.Store, 1, 2)
			apply(grant(3), Command{LeaseRevoke: &LeaseRevokeRequest{ID: 2}}, grant(2))
			expectEnding(s.Store, 1)

			var snapshot bytes.Buffer
			write, err := s.Snapshot()
			check(t, err)
			check(t, write(&snapshot))
			peer := New()
			check(t, peer.Restore(&snapshot))
			expectEnding(peer, 1)
			check(t, privateStore{peer}.EndLeases())
			expectEnding(peer, 1, 2, 3)
		})
	}
}
