package hashicorp_test

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa/internal/dev/released"
)

// TestReleasedRestore: the state and the shifted indexes of a Raft.Restore are recovered from its commands (version 2),
// and from a later snapshot.
func TestReleasedRestore(t *testing.T) {
	const inLog, inSnapshot = "hashicorp-restore-log", "hashicorp-restore-snapshot"
	if released.Recording() != "" {
		onBalsa(t, func(t *testing.T, c *cluster) {
			s := c.bootstrapTuned(1, withSmallCommands)
			s.put("overwritten")
			is(t, s.restore(chunked), nil)
			s.put("after the restore")
			released.RecordFolder(t, inLog, s.options.Dir)
			is(t, s.Snapshot().Error(), nil)
			s.stop()
			released.RecordFolder(t, inSnapshot, s.options.Dir)
		})
		return
	}
	for _, r := range released.Since(t, "0.4.0") {
		for _, name := range []string{inLog, inSnapshot} {
			onBalsa(t, func(t *testing.T, c *cluster) {
				c.onDisk = true
				s := c.server()
				s.options.Dir = r.Folder(t, name)
				s.start()
				c.in(raft.Leader).put("new")
				s.has("old", "after the restore", "new")
				s.stop()
				s.start()
				c.in(raft.Leader).put("restarted")
				s.has("old", "after the restore", "new", "restarted")
				is(t, s.LastIndex() > backupIndex, true)
			})
		}
	}
}
