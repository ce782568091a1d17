package settings

import (
	"os"
	"runtime/debug"
	"testing"

	"github.com/balsa-raft/balsa/internal/budget"
)

// TestLimitMemory: the Go runtime's limit is the memory limit minus the non-Go share and the store's cache.
func TestLimitMemory(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "")
	os.Unsetenv("GOMEMLIMIT")
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	defer budget.OwnsProcess.Store(false)
	for _, test := range []struct{ memory, outside, want int64 }{
		{100e9, 0, 90e9}, {100e9, 10e9, 81e9}, {100e9, 200e9, 22.5e9},
	} {
		err := Settings{MemoryBytes: test.memory, OutsideBytes: test.outside}.WithDefaults().LimitMemory()
		if got := debug.SetMemoryLimit(-1); err != nil || got != test.want {
			t.Errorf("%+v: %d, %v", test, got, err)
		}
	}
}
