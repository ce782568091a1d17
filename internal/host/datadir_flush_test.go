package host

import (
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestWALOnItsOwnDisk: under writes, only flushMetadata uses the other disk.
func TestWALOnItsOwnDisk(t *testing.T) {
	c := newCluster(t, 3)
	c.walDisk = true
	m := c.startAll().elect(1)
	c.pass(5)
	used := map[string]bool{}
	m.fs.SetHook(func(_ memfs.Op, name string) error {
		if !strings.HasPrefix(name+"/", "data/wal/") {
			used[name] = true
		}
		return nil
	})
	for range 40 { // several segments
		m.propose("a")
		c.pass(1)
		m.host.preparer.Rest()
		m.host.preparer.Rest()
	}
	if len(used) > 0 {
		t.Errorf("writes have used %v", used)
	}
	m.step(PartRest)
	m.step(PartRest)
	if !used["data/wal-summary"] || !used["data/history.new"] {
		t.Errorf("maintenance has used only %v", used)
	}
}
