package repair

import (
	"testing"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestTombstoneKeepsTheLongestLog: a second removal, before the group has caught up, forgets nothing of the first.
func TestTombstoneKeepsTheLongestLog(t *testing.T) {
	fsys := memfs.New()
	d := openDir(t, fsys)
	for _, entries := range []raft.Index{9, 4} {
		appendEntries(t, d, entries)
		noError(t, d.Remove(1))
		fsys = fsys.CrashClone(memfs.CrashConfig{})
		d = openDir(t, fsys)
		tombstone, err := d.PrepareRejoin(1)
		noError(t, err)
		expect(t, "the vote", tombstone.HardState, vote)
		expect(t, "the lost log's end", tombstone.LastIndex, 9)
		expect(t, "the log's end", d.log.Group(1).LastIndex, 0)
	}
}
