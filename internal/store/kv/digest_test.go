package kv

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/store/auth"
)

// digestOf applies a command that has no caller.
func digestOf(t *testing.T, s *Store, c Command) (d balsa.Digest) {
	t.Helper()
	if err := s.Apply(slices.Values([]logEntry{logEntry{Command: c}.CaptureDigest(&d)})); err != nil {
		t.Fatal(err)
	}
	return d
}

// TestDigestGolden: different changes to one state have different digests, which are the same in every release.
func TestDigestGolden(t *testing.T) {
	var state, changes []Command
	for i, name := range []string{"a", "b"} {
		n := int64(i + 1)
		state = append(state, put(name, "v"), Command{LeaseGrant: &LeaseGrantRequest{ID: n, TTL: 5}},
			Command{Auth: &auth.Change{Op: auth.RoleAdd, Role: name}})
		changes = append(changes, put("a", name), put(strings.Repeat("k", 300)+name, "v"),
			Command{Put: &PutRequest{Key: []byte("a"), Lease: n}},
			Command{DeleteRange: &DeleteRangeRequest{Key: []byte(name)}},
			Command{Compact: &CompactRequest{Revision: n}},
			Command{LeaseGrant: &LeaseGrantRequest{ID: 3, TTL: n}},
			Command{LeaseRevoke: &LeaseRevokeRequest{ID: n}},
			Command{KeepLeases: &KeepLeasesRequest{Member: 1, Token: uint64(n)}},
			Command{Alarm: &AlarmRequest{Alarm: Alarm{Type: AlarmType(n)}}},
			Command{Auth: &auth.Change{Op: auth.UserAdd, User: "u", Hash: []byte(name)}},
			Command{Auth: &auth.Change{Op: auth.RoleDelete, Role: name}},
			Command{Auth: &auth.Change{Op: auth.RoleGrantPermission, Role: "a",
				Permission: auth.Permission{Key: name}}})
	}
	seen, all := map[balsa.Digest]Command{}, balsa.Digest{Version: digestVersion}
	for _, c := range changes {
		s := newStore()
		for _, c := range state {
			digestOf(t, s, c)
		}
		d := digestOf(t, s, c)
		if other, ok := seen[d]; ok {
			t.Errorf("%s and %s have the same digest", show(c), show(other))
		}
		seen[d] = c
		all.Sum += d.Sum
	}
	if all != (balsa.Digest{Version: 1, Sum: 0x67c4c43156d5be3e}) {
		t.Errorf("the digests have changed: raise digestVersion, and then record %#x", all.Sum)
	}
}

// BenchmarkDigest measures all that the digest adds to a put in the store.
func BenchmarkDigest(b *testing.B) {
	for _, size := range []int{256, 4 << 10, 1 << 20} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			s, v := newStore(), version{value: slices.Repeat([]byte{1}, size)}
			for b.Loop() {
				s.digester.version("/registry/pods/default/web-0", &v)
				s.takeDigest()
			}
		})
	}
}
