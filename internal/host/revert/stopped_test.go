package revert

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// haltingHost calls itself when it is halted.
type haltingHost func()

func (haltingHost) Identity() directory.Identity { return directory.Identity{Member: 1} }
func (h haltingHost) Halt(error)                 { h() }

// TestMarkerPrecedesTheHalt: the application may exit at the halt, and the next start must fail too.
func TestMarkerPrecedesTheHalt(t *testing.T) {
	disk, isMarked := memfs.New(), false
	if err := disk.MkdirAll("data"); err != nil {
		t.Fatal(err)
	}
	d := &Detector{config: Config{FS: disk, Dir: "data", Host: haltingHost(func() {
		_, err := disk.CrashClone(memfs.CrashConfig{}).Open("data/stopped")
		isMarked = err == nil
	})}}
	d.Supersede(2)
	if !isMarked {
		t.Error("the marker is not durable at the halt")
	}
}
