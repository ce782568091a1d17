package instance

import (
	"bytes"
	"sync/atomic"
	"testing"

	"github.com/balsa-raft/balsa/internal/store/keyorder"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// startCorruptible is startThree for tests that call corrupt.
func startCorruptible(t *testing.T, change func(*Config)) []*testServer {
	t.Helper()
	flags := map[uint64]*atomic.Bool{}
	all := startThree(t, func(c *Config) {
		if flags[c.ID] = makeDiskCorruptible(c); change != nil {
			change(c)
		}
	})
	for _, s := range all {
		s.corruptDisk = flags[s.config.ID]
	}
	return all
}

// makeDiskCorruptible returns a flag that makes the member's disk return wrong values without a checksum error.
func makeDiskCorruptible(c *Config) *atomic.Bool {
	open, corrupt := c.OpenStore, new(atomic.Bool)
	c.OpenStore = func() (kv.Disk, error) {
		d, err := open()
		return corruptibleDisk{d, corrupt}, err
	}
	return corrupt
}

type corruptibleDisk struct {
	kv.Disk
	corrupt *atomic.Bool
}

func (d corruptibleDisk) Read() (kv.DiskReader, error) {
	r, err := d.Disk.Read()
	if err == nil && d.corrupt.Load() {
		r = &corruptReader{DiskReader: r}
	}
	return r, err
}

type corruptReader struct {
	kv.DiskReader
	visited *kv.Stored // by Walk
}

func (r *corruptReader) Walk(floor int64, visit func([]byte, *kv.Stored) bool) error {
	return r.DiskReader.Walk(floor, func(key []byte, v *kv.Stored) bool {
		r.visited = v
		return visit(key, v)
	})
}

func (r *corruptReader) Locate() (keyorder.Handle, error) {
	handle, err := r.DiskReader.Locate()
	r.visited.Value = bytes.ToUpper(r.visited.Value)
	return handle, err
}

func (r *corruptReader) Fetch(h keyorder.Handle, length int) ([]byte, error) {
	value, err := r.DiskReader.Fetch(h, length)
	return bytes.ToUpper(value), err
}

func (r *corruptReader) Changes(from, to int64, value bool, visit func([]byte, *kv.Stored) bool) error {
	return r.DiskReader.Changes(from, to, value, func(key []byte, v *kv.Stored) bool {
		wrong := *v
		wrong.Value = bytes.ToUpper(v.Value)
		return visit(key, &wrong)
	})
}
