package kv_test

import (
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/kv/disk"
	"github.com/balsa-raft/balsa/vfs"
)

func init() {
	kv.OpenPebble = func(fs vfs.FS) (kv.Disk, error) {
		return disk.Open(disk.Options{
			Dir: "store", FS: fs, CacheBytes: 1 << 20, MemtableBytes: 256 << 10, Deterministic: true,
		})
	}
}
