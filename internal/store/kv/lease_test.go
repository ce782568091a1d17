package kv

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

func grant(id, ttl int64) Command { return Command{LeaseGrant: &LeaseGrantRequest{ID: id, TTL: ttl}} }

func revoke(id int64) Command { return Command{LeaseRevoke: &LeaseRevokeRequest{ID: id}} }

func claimLessor(member, token, after uint64) Command {
	return Command{KeepLeases: &KeepLeasesRequest{Member: member, Token: token, After: after}}
}

func putLeased(lease int64, key string) Command {
	return Command{Put: &PutRequest{Key: b(key), Lease: lease}}
}

// leasesOf is what the store reports about its leases: "id/ttl#grant[keys]" for each, and the primary lessor.
func leasesOf(s *Store) string {
	var words []string
	for _, l := range s.LeasesAfter(0, 1000) {
		if again, ok := s.Lease(l.ID); !ok || again != l {
			words = append(words, fmt.Sprintf("%d is %v, %v", l.ID, again, ok))
		}
		keys := bytes.Join(s.LeaseKeys(l.ID), []byte(" "))
		words = append(words, fmt.Sprintf("%d/%d#%d[%s]", l.ID, l.TTL, l.Grant, keys))
	}
	if k := s.Keeper(); k != (Keeper{}) {
		words = append(words, fmt.Sprintf("lessor %d.%d", k.Member, k.Token))
	}
	return strings.Join(words, " ")
}

func TestLeases(t *testing.T) {
	start := []Command{grant(7, 60), grant(-5, 10), putLeased(7, "b"), putLeased(7, "a"), putLeased(-5, "c"),
		put("d", "")}
	const before = "7/60#1[a b] -5/10#2[c]"
	for _, test := range []struct {
		name    string
		log     []Command
		err     error // of the last command
		current int64
		leases  string
		keys    string
	}{
		{"granted and attached", nil, nil, 5, before, "a b c d"},
		{"granted twice", []Command{grant(7, 1)}, ErrLeaseExists, 5, before, "a b c d"},
		{"granted for too long", []Command{grant(8, leaseTTLMax+1)}, ErrLeaseTTLTooLarge, 5, before, "a b c d"},
		{"granted for as long as can be", []Command{grant(8, leaseTTLMax)}, nil, 5, before + " 8/9000000000#3[]",
			"a b c d"},
		{"granted for no time", []Command{grant(8, 0)}, ErrInvalidLease, 5, before, "a b c d"},
		{"granted without an id", []Command{grant(0, 1)}, ErrInvalidLease, 5, before, "a b c d"},
		{"put under no lease", []Command{putLeased(8, "a")}, ErrLeaseNotFound, 5, before, "a b c d"},
		{"put without the lease", []Command{put("a", "")}, nil, 6, "7/60#1[b] -5/10#2[c]", "a b c d"},
		{"put under another lease", []Command{putLeased(-5, "a")}, nil, 6, "7/60#1[b] -5/10#2[a c]", "a b c d"},
		{"put under the same lease", []Command{putLeased(7, "a")}, nil, 6, before, "a b c d"},
		{"put with the lease kept", []Command{{Put: &PutRequest{Key: b("a"), IgnoreLease: true}}}, nil, 6, before,
			"a b c d"},
		{"deleted", []Command{del("a", "c")}, nil, 6, "7/60#1[] -5/10#2[c]", "c d"},
		{"moved there and back at once", []Command{txn(TxnRequest{Success: []Op{
			{Put: putLeased(-5, "a").Put},
			txnOp(TxnRequest{Success: []Op{{Put: putLeased(7, "a").Put}}})}})}, nil, 6, before, "a b c d"},
		{"revoked", []Command{revoke(7)}, nil, 6, "-5/10#2[c]", "c d"},
		{"revoked without keys", []Command{put("c", ""), revoke(-5)}, nil, 6, "7/60#1[a b]", "a b c d"},
		{"revoked twice", []Command{revoke(7), revoke(7)}, ErrLeaseNotFound, 6, "-5/10#2[c]", "c d"},
		{"revoked and granted again", []Command{revoke(7), grant(7, 5), putLeased(7, "x")}, nil, 7,
			"-5/10#2[c] 7/5#3[x]", "c d x"},
		{"revoked as another grant", []Command{{LeaseRevoke: &LeaseRevokeRequest{ID: 7, Grant: 2}}}, ErrLeaseNotFound,
			5, before, "a b c d"},
		{"revoked as its grant", []Command{{LeaseRevoke: &LeaseRevokeRequest{ID: 7, Grant: 1}}}, nil, 6, "-5/10#2[c]",
			"c d"},
		{"revoked without a lessor", []Command{{LeaseRevoke: &LeaseRevokeRequest{ID: 7, Keeper: 1}}}, ErrNotKeeper,
			5, before, "a b c d"},
		{"revoked by the lessor",
			[]Command{claimLessor(1, 11, 0), {LeaseRevoke: &LeaseRevokeRequest{ID: 7, Keeper: 11}}},
			nil, 6,
			"-5/10#2[c] lessor 1.11", "c d"},
		{"revoked by the previous lessor",
			[]Command{claimLessor(1, 11, 0), claimLessor(2, 22, 11),
				{LeaseRevoke: &LeaseRevokeRequest{ID: 7, Keeper: 11}}},
			ErrNotKeeper, 5, before + " lessor 2.22", "a b c d"},
		{"lessor claimed with a stale token", []Command{claimLessor(1, 11, 0), claimLessor(2, 22, 0)}, ErrNotKeeper, 5,
			before + " lessor 1.11", "a b c d"},
		{"kept with the token before", []Command{claimLessor(1, 11, 0), claimLessor(1, 11, 11)}, ErrInvalidLease, 5,
			before + " lessor 1.11", "a b c d"},
	} {
		s := storeOf(start...)
		var r Response
		for i, c := range test.log {
			if r = applyOne(s, c); r.Err != nil && i < len(test.log)-1 {
				t.Errorf("%s: %v", test.name, r.Err)
			}
		}
		again := restored(t, snapshotOf(t, s))
		for _, s := range []*Store{s, again} {
			current, _ := s.Revision()
			all, _ := s.Range(RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
			var keys []string
			for _, kv := range all.KVs {
				keys = append(keys, string(kv.Key))
			}
			if r.Err != test.err || current != test.current || leasesOf(s) != test.leases ||
				strings.Join(keys, " ") != test.keys {
				t.Errorf("%s: %v, revision %d, %s, keys %s", test.name, r.Err, current, leasesOf(s), keys)
			}
		}
		if again.Hash() != s.Hash() {
			t.Errorf("%s: after a restore the hash differs", test.name)
		}
	}
}

// leasesWellFormed checks that each lease has exactly the keys whose latest version is attached to it.
func leasesWellFormed(t *testing.T, s *Store) {
	t.Helper()
	all, err := s.Range(RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, KeysOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	attached := map[int64][][]byte{}
	for _, kv := range all.KVs {
		attached[kv.Lease] = append(attached[kv.Lease], kv.Key)
		if kv.Lease != 0 && s.leases.byID[kv.Lease] == nil {
			t.Fatalf("%q is attached to lease %d, which does not exist", kv.Key, kv.Lease)
		}
	}
	s.leases.byGrant.Scan(func(grant uint64, l *lease) bool {
		keys := s.LeaseKeys(l.ID)
		if !slices.EqualFunc(keys, attached[l.ID], bytes.Equal) || grant != l.Grant || grant > s.leases.granted ||
			s.leases.byID[l.ID] != l {
			t.Fatalf("lease %v has the keys %q, %q are attached to it; %d were granted",
				l.Lease, keys, attached[l.ID], s.leases.granted)
		}
		return true
	})
	if len(s.leases.byID) != s.leases.byGrant.Len() {
		t.Fatalf("%d leases by id, %d by grant", len(s.leases.byID), s.leases.byGrant.Len())
	}
}

// TestLeasesAfter reads leases in pages.
func TestLeasesAfter(t *testing.T) {
	s := storeOf(grant(9, 1), grant(5, 1), grant(7, 1), grant(1, 1), revoke(5))
	var ids []int64
	for last := uint64(0); ; {
		some := s.LeasesAfter(last, 2)
		if len(some) == 0 {
			break
		}
		for _, l := range some {
			ids, last = append(ids, l.ID), l.Grant
		}
	}
	if !slices.Equal(ids, []int64{9, 7, 1}) || len(s.LeasesAfter(1<<64-1, 1)) > 0 {
		t.Errorf("%v", ids)
	}
}

// TestLeaseKeysDuringApply: transactions put, delete and detach many keys of a lease at once, and then the lease
// is revoked. Every read sees the lease with all of its keys or with none. There are so many keys that a
// revocation releases the lock in its middle.
func TestLeaseKeysDuringApply(t *testing.T) { eachStoreFor(t, 20, leaseKeysDuringApply) }

func TestLeaseKeysDuringApplyLong(t *testing.T) {
	long.Test(t)
	leaseKeysDuringApply(t, openEmpty(t, pebbleDisk, 1<<20), 20)
}

func leaseKeysDuringApply(t *testing.T, s *Store, rounds int) {
	const keys = 3 * scanChunk
	var done, revoking, readMeanwhile atomic.Bool
	var running sync.WaitGroup
	for range 2 {
		running.Go(func() {
			for !done.Load() && !t.Failed() {
				if n := len(s.LeaseKeys(1)); n != 0 && n != keys {
					t.Errorf("a read sees %d of %d keys", n, keys)
				}
			}
		})
	}
	// This reader is separate, because LeaseKeys is mostly on the disk, and could miss the middle of a revocation.
	running.Go(func() {
		for !done.Load() && !t.Failed() {
			s.mu.RLock()
			if revoking.Load() && s.sub > 0 {
				readMeanwhile.Store(true)
				if s.leases.byID[1] == nil {
					t.Error("a lease is gone before its keys are")
				}
			}
			s.mu.RUnlock()
		}
	})
	var attach, detach TxnRequest
	for i := range keys {
		key := fmt.Sprintf("k%06d", i)
		attach.Success = append(attach.Success, Op{Put: putLeased(1, key).Put})
		detach.Success = append(detach.Success, putOp(key, ""))
	}
	mustApply(s, grant(1, 1))
	until := time.Now().Add(time.Minute) // a busy host may not schedule the readers
	for round := 0; round < rounds || !readMeanwhile.Load() && time.Now().Before(until); round++ {
		batch := []Command{txn(attach), del("k", "l"), txn(attach), txn(detach), txn(attach)}
		s.Apply(slices.Values(entries(batch)))
		revoking.Store(true)
		mustApply(s, revoke(1))
		revoking.Store(false)
		mustApply(s, grant(1, 1))
		mustApply(s, compact(s.current))
	}
	done.Store(true)
	running.Wait()
	if !readMeanwhile.Load() {
		t.Error("a revocation does not let readers in")
	}
	if len(s.pins.set) > 0 {
		t.Errorf("pins are left: %v", s.pins.set)
	}
}

// BenchmarkLeases measures what a lease with keys costs, from grant to revocation.
func BenchmarkLeases(b *testing.B) {
	for _, keys := range []int{1, 100_000} {
		b.Run(fmt.Sprintf("keys=%d", keys), func(b *testing.B) {
			s := newStore()
			b.ReportAllocs()
			for i := 0; i < b.N; i += keys {
				applyOne(s, grant(int64(i+1), 60))
				for j := range keys {
					applyOne(s, Command{Put: &PutRequest{Key: benchKey(i + j), Lease: int64(i + 1)}})
				}
			}
			for i := 0; i < b.N; i += keys {
				applyOne(s, revoke(int64(i+1)))
			}
		})
	}
}
