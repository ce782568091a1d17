package timeline

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/released"
)

// TestReleasedTimeline decodes the file of a server of each release that was started, took writes, and was stopped.
func TestReleasedTimeline(t *testing.T) {
	for _, r := range released.Since(t, "0.3.0") {
		dir := released.MemberDir(r.Fixture(t, "timeline").Unpack(t))
		file, err := os.ReadFile(filepath.Join(dir, "timeline"))
		if err != nil {
			t.Fatal(err)
		}
		got, intact := decode(file)
		if !intact || got.running || len(got.events[Start]) != 1 || len(got.events[Stop]) != 1 || len(got.fine) == 0 {
			t.Fatalf("%s: intact %v, %+v", r.Name, intact, got)
		}
		if start := got.events[Start][0]; start.Name != released.Subject || start.At.After(got.lastAlive) {
			t.Errorf("%s: the start is %+v, and the last sign of life at %v", r.Name, start, got.lastAlive)
		}
	}
}
