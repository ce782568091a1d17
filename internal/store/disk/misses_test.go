package disk

import (
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
)

func TestFrequentMisses(t *testing.T) {
	var c missCounter
	for _, step := range []struct {
		reads, bytes int
		took         time.Duration
		want         bool
	}{
		{100, 1 << 20, time.Millisecond, false}, {1, 1, time.Millisecond, false}, {1, 1, time.Millisecond, true},
		{20, 1, 0, true}, {100, 1, 0, false},
	} {
		for range step.reads {
			c.record(step.took, step.bytes)
		}
		if c.areFrequent.Load() != step.want {
			t.Fatalf("after %+v", step)
		}
	}
}

// TestBlockingReadIsAnOrdinaryRead, also at the end of the file.
func TestBlockingReadIsAnOrdinaryRead(t *testing.T) {
	name, d := filepath.Join(t.TempDir(), "file"), newDelays()
	noError(t, os.WriteFile(name, []byte("0123456"), 0o600))
	f, err := timedFS{pebblevfs.Default, d}.Open(name)
	noError(t, err)
	defer f.Close()
	d.misses.areFrequent.Store(true)
	for offset, want := range map[int64]string{2: "234", 5: "56", 9: ""} {
		b := make([]byte, 3)
		if n, err := f.ReadAt(b, offset); string(b[:n]) != want || (err == io.EOF) != (n < len(b)) {
			t.Errorf("at offset %d: %q, %v", offset, b[:n], err)
		}
	}
}
