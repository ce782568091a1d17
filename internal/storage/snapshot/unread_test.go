package snapshot

import (
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestUnreadOutlastsAPowerFailure: without the marker, the next start would resume from a partial state.
func TestUnreadOutlastsAPowerFailure(t *testing.T) {
	d := memfs.New()
	s := mustOpen(t, d)
	expectUnread := func(after string, err error, want bool) {
		t.Helper()
		for _, s := range []*Store{s, mustOpen(t, d.CrashClone(memfs.CrashConfig{}))} {
			if err != nil || s.HasUnread(1) != want || s.HasUnread(2) {
				t.Fatalf("after %s: %v; group 1 is marked: %t", after, err, s.HasUnread(1))
			}
		}
	}
	expectUnread("nothing", s.ClearUnread(1), false)
	for _, m := range []Meta{at(5), at(5), at(9)} {
		expectUnread("a mark", s.MarkUnread(m), true)
	}
	expectUnread("another group's restore", s.ClearUnread(2), true)
	d.SetHook(func(memfs.Op, string) error { return syscall.EIO })
	if s.ClearUnread(1) == nil || s.MarkUnread(at(9)) == nil {
		t.Error("a change has succeeded on a broken disk")
	}
	d.SetHook(nil)
	expectUnread("a failure", nil, true)
	expectUnread("a restore", s.ClearUnread(1), false)
}
