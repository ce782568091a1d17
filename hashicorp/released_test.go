package hashicorp_test

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa/internal/dev/released"
)

// TestReleasedDirectory: a data directory of each release with the adapter still has its server, and the commands in
// its snapshot and in the log after it.
func TestReleasedDirectory(t *testing.T) {
	if released.Recording() != "" {
		onBalsa(t, func(t *testing.T, c *cluster) {
			c.onDisk = true
			s := c.bootstrap(1)
			s.put("in the snapshot")
			is(t, s.Snapshot().Error(), nil)
			s.put("in the log")
			released.RecordFolder(t, "hashicorp", s.options.Dir)
		})
		return
	}
	for _, r := range released.Since(t, "0.3.0") {
		onBalsa(t, func(t *testing.T, c *cluster) {
			c.onDisk = true
			s := c.server()
			s.options.Dir = r.Folder(t, "hashicorp")
			s.start()
			c.in(raft.Leader).put("new")
			s.has("in the snapshot", "in the log", "new")
			s.stop()
			s.start()
			c.in(raft.Leader).put("restarted")
			s.has("in the snapshot", "in the log", "new", "restarted")
			is(t, len(s.members()), 1)
			is(t, s.members()[0], s.Server)
		})
	}
}
