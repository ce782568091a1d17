package node

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestBackupRecordOfManyGroups: every change is stored, and the groups that all writes contain grow linearly.
func TestBackupRecordOfManyGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const groups = 5000
		disk := memfs.New()
		manifest := datadir.Manifest{Identity: datadir.Identity{ClusterID: 1, Member: 1}, PreviousIDs: []uint64{2}}
		if err := disk.MkdirAll("data"); err != nil || manifest.Write(disk, "data") != nil {
			t.Fatal("cannot create the directory")
		}
		var known, written atomic.Int64
		disk.SetHook(func(op memfs.Op, name string) error {
			if op == memfs.OpCreate && strings.HasSuffix(name, "facts.new") {
				written.Add(known.Load())
			}
			return nil
		})
		expectStored := func(when string, want int) {
			t.Helper()
			if facts, err := datadir.ReadFacts(disk, "data"); len(facts.BackedUp) != want {
				t.Errorf("%s, %d groups are stored, want %d: %v", when, len(facts.BackedUp), want, err)
			}
		}
		r := &backupRecord{fs: disk, dir: "data", logger: slog.New(slog.DiscardHandler)}
		for group := range raft.GroupID(groups) {
			known.Add(1)
			if r.set(group, 7); group+1 == promptGroupsMax {
				expectStored("at once", promptGroupsMax)
			}
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(2 * groups * delayPerGroup)
		expectStored("after the delay", groups)
		if written.Load() > 20*groups {
			t.Errorf("the writes had %d groups in all", written.Load())
		}
		r.remove(1)
		r.close()
		r.remove(2)
		time.Sleep(2 * groups * delayPerGroup)
		expectStored("after the close", groups-1)
	})
}
