package datadir

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/vfs"
)

// A start ignores an origin or a store owner that it cannot read, so the fixtures' starts would not notice that.

func inspectFixture(t *testing.T, r released.Release, name string) State {
	t.Helper()
	s, err := Inspect(vfs.OS(), released.MemberDir(r.Fixture(t, name).Unpack(t)))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestReleasedStoreOwner(t *testing.T) {
	for _, r := range released.Since(t, "0.4.0") {
		for name, isOwn := range map[string]bool{"sole-member": true, "store-foreign": false} {
			s := inspectFixture(t, r, name)
			if s.StoreOwner == (Identity{}) || (s.StoreOwner == s.Identity) != isOwn {
				t.Errorf("%s, %s: the store's owner is %+v, and the member %+v", r.Name, name, s.StoreOwner, s.Identity)
			}
		}
	}
}

// TestReleasedLastRelease: the rules for a directory that 0.7.0 has run in must not apply after each upgrade.
func TestReleasedLastRelease(t *testing.T) {
	for name, want := range map[string]string{"0.7.0": "", "0.8.0": "0.8.0"} {
		dir := released.MemberDir(released.Named(t, name).Fixture(t, "sole-member").Unpack(t))
		if got := lastStartIn(vfs.OS(), dir); got.Release != want || got.IsThisRelease() {
			t.Errorf("%s: got %q, or it counts as this release", name, got.Release)
		}
		if _, err := NextEpoch(vfs.OS(), dir, 1); err != nil { // as after a rollback
			t.Fatal(err)
		}
		if got := lastStartIn(vfs.OS(), dir).Release; got != "" {
			t.Errorf("%s: after a start that records no release, got %q", name, got)
		}
	}
}

func TestReleasedOrigin(t *testing.T) {
	for name, want := range map[string]Origin{
		"sole-member":         {},
		"migrated":            {Kind: Migrated, Index: 6, Term: 2, Revision: 3},
		"restored":            {Kind: FromBackup, Revision: 3},
		"archive-origin":      {Kind: FromBackup, History: 0x5ce4a9a34cd98c3a, Index: 7, Term: 2, Revision: 4},
		"recovery-8-complete": {Kind: Recovered, Revision: 3},
	} {
		if got := inspectFixture(t, released.Named(t, "0.4.0"), name).Origin; got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}
