//go:build !race

package watch

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
)

// TestIdleAdvanceAllocatesNothing: Create advances the hub for each watcher.
func TestIdleAdvanceAllocatesNothing(t *testing.T) {
	for name, background := range map[string]func(func()){"eager": nil, "lazy": func(f func()) { f() }} {
		hub := NewHub(memdisk.NewStore())
		hub.background = background
		create(t, hub.NewStream(1<<20), Request{Key: []byte("a")})
		if got := testing.AllocsPerRun(100, hub.Advance); got > 0 {
			t.Errorf("%s: %.0f allocations", name, got)
		}
	}
}
