package instance

import (
	"path/filepath"

	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// diskStore makes a member keep its keys in Pebble, on the file system of its data directory.
func diskStore(c *Config) {
	options := disk.Options{
		FS: c.Env.FS, Dir: filepath.Join(c.Dir, "store"), CacheBytes: 1 << 20, MemtableBytes: 1 << 20, Logger: c.Logger,
		// On real files the store would throttle itself, which can deadlock on a simulated clock.
		Deterministic: c.Env.Network != nil && c.Env.FS == nil,
	}
	c.StoreCacheBytes = 16 << 10 // so that most keys are read from the disk
	c.OpenStore = func() (kv.Disk, error) { return disk.Open(options) }
}

// losesStore gives a member an empty store at each start. It then has no state until it applies its log again.
func losesStore(c *Config) {
	c.OpenStore = func() (kv.Disk, error) {
		return disk.Open(disk.Options{
			FS: memfs.New(), Dir: "store", CacheBytes: 1 << 20, MemtableBytes: 1 << 20, Logger: c.Logger,
		})
	}
}
