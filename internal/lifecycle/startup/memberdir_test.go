package startup

import (
	"context"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestFilesAppearBesideTheLock: another process fills a flat directory after this one has locked member/.
func TestFilesAppearBesideTheLock(t *testing.T) {
	disk, opened := memfs.New(), ""
	err := Execute(t.Context(), disk, "data", Settings{Mode: ModeNew}, Actions{
		Inspect: func() (datadir.State, error) {
			dir, _ := datadir.MemberDir(disk, "data")
			return datadir.Inspect(disk, dir)
		},
		Link: func(*datadir.Locked) (bool, error) {
			_, err := datadir.Open(disk, "data", datadir.Identity{ClusterID: 1, Member: 1, Incarnation: 1})
			return true, err
		},
		Open: func(_ context.Context, s Step) error { opened = s.Locked.Dir; return nil },
	})
	if err != nil || opened != "data" {
		t.Errorf("opened %q: %v", opened, err)
	}
}
