package server

import (
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/storage/nosyncfs"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/vfs"
)

func TestFsyncIsOffOnlyOnRequest(t *testing.T) {
	if files, _ := (Config{Dir: "d"}).files(); files != vfs.OS() {
		t.Errorf("the default file system is %T", files)
	}
	if files, _ := (Config{Dir: "d", UnsafeNoFsync: true}).files(); files != nosyncfs.OS() {
		t.Errorf("the file system with UnsafeNoFsync is %T", files)
	}
}

// A store on disk would outlive its WAL, and a caller that names a directory expects data in it.
func TestInMemoryExcludesDisk(t *testing.T) {
	for _, c := range []Config{
		{InMemory: true, Dir: t.TempDir()},
		{InMemory: true, OpenStore: func() (kv.Disk, error) { return nil, nil }},
	} {
		if _, err := c.withDefaults(); err == nil || !strings.Contains(err.Error(), "Config.InMemory excludes") {
			t.Errorf("got %v", err)
		}
	}
}
