// Package memdisk is a naive kv.Disk in memory. It is the oracle for package disk, with which it shares no code. It
// also serves simulations that open thousands of stores: it starts no goroutine, and need not be closed.
package memdisk

import (
	"bytes"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Disk has two sorted sets of all versions, which each write copies. It gives the guarantees of package disk, and can
// simulate a crash that loses everything unsynced.
type Disk struct {
	kv.Disk // nil: a model has no files, so it has no bulk load, checkpoints or repair

	bulkBytes, sortBytes int // see Bulk and kv.DiskReader.SortBytes

	mu      sync.Mutex
	now     *state
	durable *state // what survives a crash
	name    **Disk // the one in use
}

// New returns an empty disk, to which a store writes after each Apply. Its sort buffer is so small that all but the
// shortest histories are read by seeks.
func New() *Disk { return newDisk(emptyState()) }

func newDisk(s *state) *Disk {
	d := &Disk{sortBytes: 1, now: s, durable: s, name: new(*Disk)}
	*d.name = d
	return d
}

// NewStore returns an empty store on a new disk. Like a server's, it writes in bulk, and sorts its history.
func NewStore() *kv.Store {
	d := New()
	d.bulkBytes, d.sortBytes = 64<<10, 16<<20
	s, err := kv.Open(d, 16<<20)
	if err != nil {
		panic(err) // an empty disk has nothing that could be invalid
	}
	return s
}

// InUse returns the disk that a restart would open: d, or its last successor.
func (d *Disk) InUse() kv.Disk { return *d.name }

// AfterCrash returns a new disk with what d has synced. d is not affected.
func (d *Disk) AfterCrash() kv.Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	return newDisk(d.durable)
}

func (d *Disk) current() *state {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.now
}

// State implements kv.Disk.
func (d *Disk) State() kv.DiskState { return d.current().DiskState }

// Notes implements kv.Disk.
func (d *Disk) Notes(visit func(string, []byte) error) error {
	notes := d.current().notes
	for _, name := range slices.Sorted(maps.Keys(notes)) {
		if err := visit(name, notes[name]); err != nil {
			return err
		}
	}
	return nil
}

// Commit implements kv.Disk.
func (d *Disk) Commit(b *kv.DiskBatch) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.now.clone()
	s.DiskState = b.State
	for _, c := range b.Changes {
		now := c.Now
		now.Value = bytes.Clone(now.Value)
		if now.Length != len(now.Value) {
			return errors.New("a change without its value")
		}
		v := &version{c.Key, now}
		s.byKey.Set(v)
		s.byPosition.Set(v)
	}
	if len(b.Notes) > 0 {
		s.notes = maps.Clone(s.notes)
	}
	for _, n := range b.Notes {
		if s.notes[n.Name] = bytes.Clone(n.Value); len(n.Value) == 0 {
			delete(s.notes, n.Name)
		}
	}
	d.now = s
	return nil
}

// CommitNow implements kv.Disk.
func (d *Disk) CommitNow(b *kv.DiskBatch) error { return d.Commit(b) }

// Bulk implements kv.Disk.
func (d *Disk) Bulk() (bytes int, background bool) { return d.bulkBytes, false }

// AwaitCapacity implements kv.Disk.
func (*Disk) AwaitCapacity(int) error { return nil }

// SortDir implements kv.Disk.
func (*Disk) SortDir() string { return "" }

// Untouched implements kv.Disk.
func (*Disk) Untouched() bool { return false }

// CacheMisses implements kv.Disk.
func (*Disk) CacheMisses() int64 { return 0 }

// Undo implements kv.Disk.
func (d *Disk) Undo() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.now.clone()
	for v := range d.now.changes(s.Current+1, math.MaxInt64) {
		s.remove(v)
	}
	d.now = s
	return nil
}

// Sync implements kv.Disk.
func (d *Disk) Sync() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.durable = d.now
	return nil
}

// Trim implements kv.Disk.
func (d *Disk) Trim(floor int64, n int) (more bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.now.clone()
	for v := range d.now.changes(0, floor) {
		if v == d.now.newest(v.key, floor) && (v.Version.Version > 0 || v.ModRevision == floor) {
			continue
		}
		if more = n <= 0; more {
			break
		}
		n--
		s.remove(v)
		s.trimmed += v.Bytes(len(v.key))
	}
	d.now = s
	return more, nil
}

// Trimmed implements kv.Disk.
func (d *Disk) Trimmed() int64 { return d.current().trimmed }

// Successor implements kv.Disk.
func (d *Disk) Successor() (kv.Disk, error) {
	next := New()
	next.bulkBytes, next.sortBytes, next.name = d.bulkBytes, d.sortBytes, d.name
	return next, nil
}

// Succeed implements kv.Disk.
func (d *Disk) Succeed() error {
	*d.name = d
	return d.Sync()
}

// Close implements kv.Disk.
func (d *Disk) Close() error { return nil }
