package kv

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"sync/atomic"
)

// onDisk is the keys of a store that has them on a disk, and what is in memory of them.
//
// The changes of a command are pending until the end of its batch: only later commands see them. Then they are
// committed: they join the backlog, and Store.show publishes their revision to readers. The disk gets the backlog in
// bulk, or when something needs it there.
type onDisk struct {
	disk  Disk
	users atomic.Int64 // the store, the views that may still read, and goroutines of inBackground
	done  chan struct{}

	closing atomic.Bool // DurableStore.Close waits for the users

	recent  *recent
	backlog backlog
	debt    trimDebt    // guarded by Store.mu
	shown   shownTables // guarded by Store.mu

	pending             // only the goroutine that applies uses it
	reader   keptReader // the same
	latest   chain      // the same: see latestOf
	unpaced  int        // the same: bytes that awaitRoom has not passed to the disk
	trimming sync.Mutex // one at a time trims the disk

	// Only the goroutine that applies uses these: see parts.go.
	partBytes  int // how much a command changes before a part is committed
	start      commandStart
	inParts    bool // parts of the last command are committed, and its end is not
	unfinished bool // a crash has left parts, which are not undone yet

	failure struct {
		sync.Mutex
		err error
	}
}

func newOnDisk(disk Disk, cacheBytes int64) *onDisk {
	d := &onDisk{disk: disk, done: make(chan struct{}), partBytes: math.MaxInt}
	if _, ok := disk.(undoer); ok {
		d.partBytes = partBytesMax
	}
	d.backlog.open(disk)
	d.state = disk.State()
	d.recent = newRecent(d.state, cacheBytes)
	d.pending.reset(moment{mod: d.state.Current + 1})
	d.users.Store(1)
	return d
}

// errClosed is what reads get after Close.
var errClosed = errors.New("kv: the store is closed")

// hold keeps the disk open until release is called. It reports false if the disk is closed already.
func (d *onDisk) hold() bool {
	for {
		switch n := d.users.Load(); {
		case n == 0:
			return false
		case d.users.CompareAndSwap(n, n+1):
			return true
		}
	}
}

func (d *onDisk) release() {
	if d.users.Add(-1) == 0 {
		if err := d.disk.Close(); err != nil {
			d.fail(err)
		}
		close(d.done)
	}
}

// fail keeps the first error. The member stops with it: what a disk has after an error is unknown.
func (d *onDisk) fail(err error) error {
	d.failure.Lock()
	defer d.failure.Unlock()
	if d.failure.err == nil {
		d.failure.err = err
	}
	return d.failure.err
}

func (d *onDisk) failed() error {
	d.failure.Lock()
	defer d.failure.Unlock()
	return d.failure.err
}

func (d *onDisk) failRead(err error) error {
	return d.fail(fmt.Errorf("kv: read from the store: %w", err))
}

// read has the view read from the disk, without the lock, once the disk has all that is committed up to a revision.
// After an error the view is of no use.
func (d *onDisk) read(v *view, revision int64, read func(DiskReader) error) {
	if v.err != nil {
		return
	}
	v.unlocked(func() {
		if !v.applying && !v.held {
			v.err = errClosed
		} else if revision > d.backlog.written.Load() {
			v.err = d.writeBacklog()
		}
		switch {
		case v.err != nil:
		case v.applying:
			v.err = d.reader.read(d.disk, d.backlog.writes.Load(), read)
		case v.reader != nil:
			v.err = v.reader.read(d.disk, d.backlog.writes.Load(), read)
		default:
			v.err = readFrom(d.disk, read)
		}
	})
	if v.err != nil && v.err != errClosed {
		v.err = d.failRead(v.err)
	}
}

func readFrom(disk Disk, read func(DiskReader) error) error {
	r, err := disk.Read()
	if err != nil {
		return err
	}
	return errors.Join(read(r), r.Close())
}

// keptReader is a reader that is made when it is first needed, and kept until the next write: making one takes longer
// than what most commands read.
type keptReader struct {
	r      DiskReader
	writes int64
}

// read reads from a disk that has got so many batches.
func (k *keptReader) read(disk Disk, writes int64, read func(DiskReader) error) (err error) {
	//mutant:false kv-stale-disk-reader
	if writes != k.writes {
		if k.writes, err = writes, k.end(); err != nil {
			return err
		}
	}
	if k.r == nil {
		if k.r, err = disk.Read(); err != nil {
			return err
		}
	}
	return read(k.r)
}

func (k *keptReader) end() (err error) {
	if k.r != nil {
		err = k.r.Close()
		k.r = nil
	}
	return err
}

// versionOf copies a version from the disk.
func versionOf(s *Stored, value bool) version {
	v := version{create: s.CreateRevision, mod: s.ModRevision, number: s.Version.Version, lease: s.Lease, sub: s.Sub}
	if !value {
		v.elsewhere = int32(s.Length)
	} else if s.Length > 0 {
		v.value = bytes.Clone(s.Value)
	}
	return v
}

// stored is the opposite of versionOf.
func (v *version) stored() Stored {
	return Stored{Version: v.toVersion(), Sub: v.sub, Length: v.length()}
}

// find returns the newest version of a key that is not newer than the revision, which may be a tombstone. It has no
// revision if there is none.
func (d *onDisk) find(v *view, key string, revision int64, value bool) version {
	ver, known := d.recent.find(key, revision, value)
	switch {
	case known && (!value || ver.elsewhere == 0):
		return ver
	case known && !v.applying && !v.meter.fits(int64(ver.elsewhere)):
		return version{} // otherwise each of many concurrent reads would have a large value before it is rejected
	}
	ver = d.findWritten(v, strings.Clone(key), revision, value) // a copy, so that the key of a hit stays on the stack
	if revision < v.current || v.err != nil {
		return ver
	}
	if ver.tombstone() {
		d.recent.missed()
	} else {
		d.recent.admit(key, &ver, v.current)
	}
	return ver
}

// findWritten is find for a key that has no unwritten change up to the revision.
func (d *onDisk) findWritten(v *view, key string, revision int64, value bool) (ver version) {
	d.read(v, 0, func(r DiskReader) error {
		found, ok, err := r.Find(key, revision, value)
		if ok {
			ver = versionOf(&found, value)
		}
		return err
	})
	return ver
}

// keysPerReader is how many keys are read before a reader is given back: it keeps files that compactions have
// replaced, and memory.
const keysPerReader = 4096

// scan is view.scan for keys in [from, end). An empty end stands for no end.
func (d *onDisk) scan(v *view, from, end string, revision int64, values bool, visit func(*chain, *version) bool) {
	if v.applying {
		d.scanApplied(v, from, end, revision, values, visit)
		return
	}
	d.scanWritten(v, from, end, revision, values, func(key []byte, found *Stored) bool {
		c := chain{key: string(key), latest: versionOf(found, values)}
		return visit(&c, &c.latest)
	})
}

// scanWritten is DiskReader.Scan for a view that is not applying a command.
func (d *onDisk) scanWritten(v *view, from, end string, revision int64, values bool, visit func([]byte, *Stored) bool) {
	for more := true; more && v.err == nil; {
		more = false
		d.read(v, revision, func(r DiskReader) error {
			n := 0
			return r.Scan(from, end, revision, values, func(key []byte, found *Stored) bool {
				if n++; n > keysPerReader {
					from, more = string(key), true
					return false
				}
				return visit(key, found)
			})
		})
	}
}

// count is view.count for keys in [from, end).
func (d *onDisk) count(v *view, from, end string, revision int64) (n int64) {
	d.read(v, revision, func(r DiskReader) (err error) {
		n, err = r.Count(from, end, revision)
		return err
	})
	if !v.applying {
		return n
	}
	for c := range d.pendingChanges(d.pending.from, moment{mod: revision + 1}) {
		if c.key >= from && (end == "" || c.key < end) {
			n += int64(presence(&c.now) - presence(&c.before))
		}
	}
	return n
}
