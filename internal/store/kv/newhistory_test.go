package kv

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa"
)

// restartable is a store on a disk that a test can reopen.
type restartable struct {
	*Store
	t     *testing.T
	disk  testDisk
	index balsa.Index
}

func onEachDisk(t *testing.T, test func(*testing.T, *restartable)) {
	for name, used := range map[string]testDisk{"simple": simpleDisk(), "pebble": pebbleDisk()} {
		t.Run(name, func(t *testing.T) {
			s := &restartable{t: t, disk: used}
			s.open()
			defer func() { s.check(s.Close()) }()
			test(t, s)
		})
	}
}

func (s *restartable) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *restartable) open() {
	disk, err := s.disk.open()
	s.check(err)
	s.Store, err = Open(disk, 1000)
	s.check(err)
}

func (s *restartable) restart() {
	s.check(errors.Join(s.Sync(), s.Close()))
	s.open()
}

// expect applies commands, each of which must have this error.
func (s *restartable) expect(want error, commands ...Command) {
	s.t.Helper()
	for i, c := range commands {
		s.index++
		var got error
		entry := balsa.NewEntry(s.index, 1, c, func(r Response) { got = r.Err })
		s.check(s.Apply(slices.Values([]balsa.Entry[Command, Response]{entry})))
		if got != want {
			s.t.Fatalf("command %d: %v, want %v", i, got, want)
		}
	}
}

// peer returns a store that has got a snapshot.
func (s *restartable) peer() *Store {
	var snapshot bytes.Buffer
	write, err := s.Snapshot()
	s.check(err)
	s.check(write(&snapshot))
	peer := newStore()
	s.check(peer.Restore(&snapshot))
	return peer
}

func leased(key string, lease int64) Command {
	return Command{Put: &PutRequest{Key: []byte(key), Lease: lease}}
}

func grantOf(id int64) Command { return Command{LeaseGrant: &LeaseGrantRequest{ID: id, TTL: 60}} }

func historyOf(cluster uint64, revision int64, endLeases bool) Command {
	return Command{NewHistory: &NewHistoryRequest{Cluster: cluster, Revision: revision, EndLeases: endLeases}}
}

// TestNewHistory: a restored store uses no revision until the raise, which happens once per cluster.
func TestNewHistory(t *testing.T) {
	onEachDisk(t, func(t *testing.T, s *restartable) {
		expectState := func(revision, compacted int64, h NewHistoryStatus) {
			t.Helper()
			s.restart()
			for _, store := range []*Store{s.Store, s.peer()} {
				r, c := store.Revision()
				if got := (store).NewHistoryStatus(); r != revision || c != compacted || got != h {
					t.Fatalf("revision %d, compacted at %d, %+v; want %d, %d, %+v", r, c, got, revision, compacted, h)
				}
				if store.Level() != 4 {
					t.Fatalf("level %d", store.Level())
				}
			}
		}
		s.expect(nil, grantOf(1), leased("a", 1), leased("b", 0))
		s.check(s.RequireNewHistory(10, false))
		s.Detach()
		s.expect(ErrHistoryDue, leased("c", 0), Command{DeleteRange: &DeleteRangeRequest{Key: []byte("a")}},
			Command{Txn: &TxnRequest{}}, Command{LeaseRevoke: &LeaseRevokeRequest{ID: 1}})
		expectState(13, 13, NewHistoryStatus{DueFrom: 3})

		s.expect(nil, historyOf(7, 5000, false), leased("c", 1), historyOf(7, 9000, true), leased("d", 1))
		expectState(5002, 5000, NewHistoryStatus{Cluster: 7})
		all, err := s.Range(RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
		if err != nil || len(all.KVs) != 4 {
			t.Fatalf("the keys are %v, %v", all.KVs, err)
		}

		s.expect(nil, historyOf(8, 100, false)) // a slow clock cannot take the revision back
		expectState(5003, 5003, NewHistoryStatus{Cluster: 8})
		s.expect(ErrInvalidCommand, historyOf(0, 9000, false), historyOf(9, numberMax+1, false))
	})
}

// TestRenameEndedLeases: an ended lease and its keys get one new ID, which is not in use. Other leases keep theirs.
func TestRenameEndedLeases(t *testing.T) {
	onEachDisk(t, func(t *testing.T, s *restartable) {
		rename := func() (ids, ofKeys []int64) {
			r := s.Revisions()
			defer r.Close()
			if n := r.RenameEndedLeases(); n != 1 {
				t.Errorf("%d leases were renamed", n)
			}
			for _, l := range r.Leases() {
				ids = append(ids, l.ID)
			}
			s.check(r.Each(func(c *Change) error { ofKeys = append(ofKeys, c.Now.Lease); return nil }))
			return ids, ofKeys
		}
		s.expect(nil, grantOf(1), leased("a", 1), historyOf(7, 5000, true))
		first, _ := rename()
		s.expect(nil, grantOf(first[0]), leased("b", first[0]))
		ids, ofKeys := rename()
		if first[0] == 1 || ids[0] == 1 || ids[0] <= 0 || ids[0] == first[0] || ids[1] != first[0] ||
			!slices.Equal(ids, ofKeys) {
			t.Errorf("the leases were %v and are %v, and the keys have %v", first, ids, ofKeys)
		}
	})
}

// TestEndLeases: only the leases from before a new history have ended, for each command of a client. Their keys stay
// until the lessor revokes them. An ID that is granted again after that is a new lease.
func TestEndLeases(t *testing.T) {
	onEachDisk(t, func(t *testing.T, s *restartable) {
		expectEnding := func(want ...int64) {
			t.Helper()
			s.restart()
			for _, store := range []*Store{s.Store, s.peer()} {
				isRenewable := func(id int64) bool { return !store.IsEnding(id) }
				if got := slices.DeleteFunc([]int64{1, 2, 3, 4}, isRenewable); !slices.Equal(got, want) {
					t.Fatalf("the ending leases are %v, want %v", got, want)
				}
			}
		}
		s.expect(nil, grantOf(1), grantOf(2), leased("a", 2))
		expectEnding()
		s.check(s.RequireNewHistory(0, true))
		s.expect(nil, historyOf(7, 5000, false), grantOf(3), leased("b", 3))
		expectEnding(1, 2)
		if listed := s.LeasesAfter(s.LastEndedGrant(), 10); len(listed) != 1 || listed[0].ID != 3 {
			t.Errorf("clients see the leases %v", listed)
		}

		keepsLease := &PutRequest{Key: []byte("a"), IgnoreLease: true}
		s.expect(ErrLeaseNotFound, leased("c", 2), Command{Put: keepsLease},
			Command{Txn: &TxnRequest{Success: []Op{{Put: leased("c", 2).Put}}}},
			Command{LeaseRevoke: &LeaseRevokeRequest{ID: 2}})
		s.expect(ErrLeaseExists, grantOf(2))
		if keys := s.LeaseKeys(2); len(keys) != 1 {
			t.Errorf("the ended lease has the keys %q", keys)
		}

		s.expect(nil, Command{KeepLeases: &KeepLeasesRequest{Member: 1, Token: 9}},
			Command{LeaseRevoke: &LeaseRevokeRequest{ID: 2, Keeper: 9}}, grantOf(2), leased("c", 2))
		expectEnding(1)
		s.expect(nil, historyOf(8, 9000, true))
		expectEnding(1, 2, 3)
	})
}

// TestLeaseEndedBelowLevel4: members of 0.7.0 apply the same log, and attach a key to a lease that 0.7.0 has ended.
func TestLeaseEndedBelowLevel4(t *testing.T) {
	onEachDisk(t, func(t *testing.T, s *restartable) {
		s.expect(nil, grantOf(1))
		s.check(s.leases.endAll())
		s.expect(nil, leased("a", 1), Command{LeaseRevoke: &LeaseRevokeRequest{ID: 1}})
	})
}

// TestLastEpoch: the next one would overflow the grant numbers, so the command must change nothing.
func TestLastEpoch(t *testing.T) {
	onEachDisk(t, func(t *testing.T, s *restartable) {
		s.expect(nil, grantOf(1))
		s.leases.granted = (numberMax/grantsPerEpoch - 2) * grantsPerEpoch
		s.expect(nil, historyOf(7, 5000, true))
		var got error
		entry := balsa.NewEntry(s.index+1, 1, historyOf(8, 9000, true), func(r Response) { got = r.Err })
		s.check(s.Apply(slices.Values([]balsa.Entry[Command, Response]{entry})))
		if revision, _ := s.Revision(); got == nil || revision != 5000 || s.NewHistoryStatus().Cluster != 7 {
			t.Errorf("got %v, revision %d, and %+v", got, revision, s.NewHistoryStatus())
		}
		if s.RequireNewHistory(0, true) == nil {
			t.Error("a restore keeps the leases")
		}
	})
}

// TestRestoreKeepsOrEndsLeases: the decision is durable before the new history starts.
func TestRestoreKeepsOrEndsLeases(t *testing.T) {
	for _, ends := range []bool{true, false} {
		onEachDisk(t, func(t *testing.T, s *restartable) {
			s.expect(nil, grantOf(1), grantOf(2), leased("a", 2))
			s.check(s.RequireNewHistory(0, ends))
			s.restart()
			r := s.Revisions()
			defer r.Close()
			if renamed := r.RenameEndedLeases(); s.IsEnding(2) != ends || (renamed == 2) != ends || s.IsEnding(3) {
				t.Errorf("they should end: %t; one has: %t, and %d were renamed", ends, s.IsEnding(2), renamed)
			}
			if !s.NewHistoryStatus().IsDue() {
				t.Error("no history is due")
			}
		})
	}
}

// TestRenamedLeasesOfEqualStores: each host converts its own copy, and no two leases may share an ID.
func TestRenamedLeasesOfEqualStores(t *testing.T) {
	onEachDisk(t, func(t *testing.T, s *restartable) {
		s.expect(nil, grantOf(3), grantOf(1), grantOf(2), historyOf(7, 5000, true), grantOf(4))
		idsOf := func(store *Store) (ids []int64) {
			r := store.Revisions()
			defer r.Close()
			r.RenameEndedLeases()
			for _, l := range r.Leases() {
				ids = append(ids, l.ID)
			}
			return ids
		}
		ids := idsOf(s.Store)
		distinct := slices.Compact(slices.Sorted(slices.Values(ids)))
		if !slices.Equal(ids, idsOf(s.peer())) || len(distinct) != 4 || distinct[0] != 4 {
			t.Errorf("the IDs are %v, and at a peer %v", ids, idsOf(s.peer()))
		}
	})
}

func TestLimitsOfANewHistory(t *testing.T) {
	onEachDisk(t, func(t *testing.T, s *restartable) {
		s.expect(ErrInvalidCommand, historyOf(7, -1, false))
		s.expect(nil, historyOf(7, 0, false), historyOf(8, numberMax, false), historyOf(9, 0, false))
		if revision, _ := s.Revision(); revision != numberMax {
			t.Errorf("the revision is %d", revision)
		}
	})
}

// TestEncodingOfAHistory: a cluster's ID may have all 64 bits, and a store is either due or started.
func TestEncodingOfAHistory(t *testing.T) {
	for h, isValid := range map[NewHistoryStatus]bool{
		{Cluster: 1<<64 - 1}: true, {DueFrom: numberMax}: true,
		{DueFrom: numberMax + 1}: false, {Cluster: 1, DueFrom: 1}: false,
	} {
		d := decoder{rest: appendHistory(nil, &h)}
		if got := d.history(); (d.err == nil) != isValid || isValid && *got != h {
			t.Errorf("%+v: got %+v, %v", h, got, d.err)
		}
	}
	for _, endsLeases := range []bool{true, false} {
		r := historyOf(7, 5000, endsLeases).NewHistory
		d := decoder{rest: appendNewHistory(nil, r)}
		if got := d.newHistory(); d.err != nil || *got != *r {
			t.Errorf("%+v: got %+v, %v", r, got, d.err)
		}
	}
}

// TestNewHistoryInterruptsAFollower: an ordinary compaction would not, because it keeps the unread changes.
func TestNewHistoryInterruptsAFollower(t *testing.T) {
	onEachDisk(t, func(t *testing.T, s *restartable) {
		f := s.Follow()
		for _, want := range []error{ErrCompacted, nil} {
			s.expect(nil, historyOf(8, 1000, true), leased("k", 0))
			if _, err := f.Next(nil, func(*Event) {}); err != want {
				t.Errorf("got %v, want %v", err, want)
			}
		}
	})
}
