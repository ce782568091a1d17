package kv_test

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

func TestMain(m *testing.M) {
	kv.OpenPebble = func(fs vfs.FS) (kv.Disk, error) {
		return disk.Open(disk.Options{
			Dir: "store", FS: fs, CacheBytes: 1 << 20, MemtableBytes: 256 << 10, Deterministic: true,
		})
	}
	kv.NewMemDisk = func() kv.Disk { return memdisk.New() }
	m.Run()
}
