package instance

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

var storeFlag = flag.String("store", "disk", "where members keep their keys: disk or memory")

func TestMain(m *testing.M) {
	flag.Parse()
	switch *storeFlag {
	case "disk":
		keepOnDisk = diskStore
	case "memory":
	default:
		fmt.Fprintf(os.Stderr, "invalid -store=%s: use disk or memory\n", *storeFlag)
		os.Exit(2)
	}
	m.Run()
}

// keepOnDisk is diskStore, or nil with -store=memory.
var keepOnDisk func(*Config)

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

// keysInMemory makes a member keep its keys in memory, regardless of -store.
func keysInMemory(c *Config) { c.OpenStore = nil }
