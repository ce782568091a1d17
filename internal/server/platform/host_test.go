package platform

import (
	"errors"
	"testing"
)

// TestLeastMemory: the cgroup limit applies if it is known and lower than the host's memory.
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
