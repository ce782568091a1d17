package server

import (
	"errors"
	"os"
	"runtime/debug"
	"testing"
)

// TestLimitMemory: the garbage collector gets what the memory has beside the system's part and the store's cache.
func TestLimitMemory(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "")
	os.Unsetenv("GOMEMLIMIT")
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for _, test := range []struct{ memory, outside, want int64 }{
		{100e9, 0, 90e9}, {100e9, 10e9, 81e9}, {100e9, 200e9, 22.5e9},
	} {
		err := Config{MemoryBytes: test.memory, OutsideBytes: test.outside}.LimitMemory()
		if got := debug.SetMemoryLimit(-1); err != nil || got != test.want {
			t.Errorf("%+v: %d, %v", test, got, err)
		}
	}
}

// TestLeastMemory: a control group's limit counts if it is known, and less than the machine has.
func TestLeastMemory(t *testing.T) {
	says := func(n uint64, err error) func() (uint64, error) { return func() (uint64, error) { return n, err } }
	for _, test := range []struct {
		group uint64
		err   error
		want  int64
	}{{1 << 30, nil, 1 << 30}, {16 << 30, nil, 8 << 30}, {0, nil, 8 << 30}, {1, errors.ErrUnsupported, 8 << 30}} {
		if got := leastMemory(says(test.group, test.err), says(8<<30, nil)); got != test.want {
			t.Errorf("%+v: %d", test, got)
		}
	}
}
