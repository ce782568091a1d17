package server_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/kv/disk"
	"github.com/balsa-raft/balsa/server"
)

func init() {
	server.KeepOnDisk = func(c *server.Config) {
		options := disk.Options{Dir: filepath.Join(c.Dir, "store"), CacheBytes: 1 << 20, MemtableBytes: 1 << 20}
		c.StoreCacheBytes = 16 << 10 // most keys are read from the disk
		c.OpenStore = func() (kv.Disk, error) { return disk.Open(options) }
	}
}

// TestKeysAreOnDisk: the other tests do get members with a disk.
func TestKeysAreOnDisk(t *testing.T) {
	if _, err := os.Stat(filepath.Join(server.StartedIn(t), "store", "current")); err != nil {
		t.Error(err)
	}
}
