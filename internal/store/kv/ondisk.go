package kv

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/budget/fair"
)

// onDisk is the key storage of an on-disk store: the Disk, and the caches and write buffers in front of it.
//
// The changes of a command are pending until the end of its batch: only later commands see them. Then they are
// committed: they are added to the backlog, and Store.makeVisible publishes their revision to readers. The backlog is
// written to the disk in bulk, or earlier if a read or a sync needs it.
type onDisk struct {
	disk Disk
	refs atomic.Int64 // reference count: the store, views that may still read, and goroutines of inBackground
	done chan struct{}

	closing atomic.Bool // DurableStore.Close is waiting for refs to reach zero

	recent  *recent
	backlog backlog
	debt    trimDebt      // guarded by Store.mu
	visible visibleTables // guarded by Store.mu

	pending               // owned by the apply goroutine
	reader   cachedReader // likewise
	latest   chain        // likewise: see latestOf
	unpaced  int          // likewise: bytes that throttle has not yet reported to the disk
	misses   int64        // likewise: see takeMisses
	trimming sync.Mutex   // serializes Disk.Trim

	// Owned by the apply goroutine: see parts.go.
	partBytes  int // bytes that a command may change before a part is committed
	start      commandStart
	inParts    bool // the last command is partly committed
	unfinished bool // a crash has left parts that are not rolled back yet

	failure struct {
		sync.Mutex
		err error
	}
}

func newOnDisk(disk Disk, cacheBytes int64) *onDisk {
	d := &onDisk{disk: disk, done: make(chan struct{}), partBytes: partBytesMax}
	d.backlog.open(disk)
	d.state = disk.State()
	d.recent = newRecent(d.state, cacheBytes)
	d.pending.reset(position{mod: d.state.Current + 1})
	d.refs.Store(1)
	return d
}

// errClosed is returned by reads after Close.
var errClosed = errors.New("kv: the store is closed")

// acquire keeps the disk open until release is called. It reports false if the disk is already closed.
func (d *onDisk) acquire() bool {
	for {
		switch n := d.refs.Load(); {
		case n == 0:
			return false
		case d.refs.CompareAndSwap(n, n+1):
			return true
		}
	}
}

func (d *onDisk) release() {
	if d.refs.Add(-1) == 0 {
		if err := d.disk.Close(); err != nil {
			d.fail(err)
		}
		close(d.done)
	}
}

// fail records the first error and returns it. The member then stops: after an error the disk's contents are unknown.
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

// read runs a disk read for the view, without the lock. It first writes the backlog if the disk does not yet have the
// revision. An error is recorded in v.err, and makes the view unusable.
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

// shareReader makes the view's disk reads use one reader: opening one costs more than a short scan. The caller must
// call closeReader before the view ends.
func (v *view) shareReader() {
	if v.disk != nil && v.reader == nil {
		v.reader = new(cachedReader)
	}
}

// closeReader closes the shared reader, if one is open. The next read opens another.
func (v *view) closeReader() {
	if v.reader == nil || v.reader.r == nil {
		return
	}
	v.unlocked(func() {
		if err := v.reader.close(); err != nil {
			v.err = v.disk.failRead(err)
		}
	})
}

func readFrom(disk Disk, read func(DiskReader) error) error {
	r, err := disk.Read()
	if err != nil {
		return err
	}
	return errors.Join(read(r), r.Close())
}

// cachedReader is a DiskReader that is opened on first use, and reused until the next write: opening one costs more
// than the reads of most commands.
type cachedReader struct {
	r      DiskReader
	writes int64
}

// read calls read with the reader. writes is the disk's batch count: if it has changed, the reader is reopened.
func (k *cachedReader) read(disk Disk, writes int64, read func(DiskReader) error) (err error) {
	//mutant:false kv-stale-disk-reader
	if writes != k.writes {
		if k.writes, err = writes, k.close(); err != nil {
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

func (k *cachedReader) close() (err error) {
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
		v.unloaded = int32(s.Length)
	} else if s.Length > 0 {
		v.value = bytes.Clone(s.Value)
	}
	return v
}

// stored is the inverse of versionOf.
func (v *version) stored() Stored {
	return Stored{Version: v.toVersion(), Sub: v.sub, Length: v.length()}
}

// find returns the newest version of a key at or before the revision, which may be a tombstone. It returns the zero
// version if there is none.
func (d *onDisk) find(v *view, key string, revision int64, value bool) version {
	ver, known := d.recent.find(key, revision, value)
	switch {
	case known && (!value || ver.unloaded == 0):
		return ver
	case known && !v.applying && !v.meter.fits(int64(ver.unloaded)):
		return version{} // otherwise many concurrent reads would each load a large value before being rejected
	}
	ver = d.findWritten(v, strings.Clone(key), revision, value) // a copy, so that the key of a hit stays on the stack
	if revision < v.current || v.err != nil {
		return ver
	}
	if ver.tombstone() {
		d.recent.recordMiss()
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

// keysPerReader is how many keys are read before a reader is closed. An open reader pins memory, and files that
// compactions have replaced.
const keysPerReader = 4096

// scan implements view.scan for keys in [from, end). An empty end means no upper bound.
func (d *onDisk) scan(v *view, from, end string, revision int64, values bool, visit func(*chain, *version) bool) {
	if v.applying {
		d.scanApplied(v, from, end, revision, values, visit)
		return
	}
	var c chain
	d.scanWritten(v, from, end, revision, values, func(key []byte, found *Stored) bool {
		c = chain{key: string(key), latest: versionOf(found, values)}
		return visit(&c, &c.latest)
	})
}

// scanWritten is DiskReader.Scan for a view that is not applying a command.
func (d *onDisk) scanWritten(v *view, from, end string, revision int64, values bool, visit func([]byte, *Stored) bool) {
	for more := true; more && v.err == nil; {
		more = false
		isPaced := v.isPaced()
		work := int64(keysPerReader) // what this reader may still do, in keys
		if isPaced {
			if !v.pace() {
				return
			}
			work = v.keysInTurn() - v.pacer.uncounted
		}
		d.read(v, revision, func(r DiskReader) error {
			return r.Scan(from, end, revision, values, func(key []byte, found *Stored) bool {
				if work <= 0 {
					from, more = string(key), true
					return false
				}
				work--
				if isPaced {
					work -= v.pacer.workOf(found.Value)
					v.pacer.uncounted++
				}
				return visit(key, found)
			})
		})
		if more {
			v.closeReader()
		}
		if more && isPaced && !v.awaitTurn() {
			return
		}
	}
}

// count implements view.count for keys in [from, end).
func (d *onDisk) count(v *view, from, end string, revision int64) (n int64) {
	d.read(v, revision, func(r DiskReader) (err error) {
		n, err = r.Count(from, end, revision)
		return err
	})
	if !v.applying {
		return n
	}
	v.pacer.extra += min(n, fair.CountKeys)
	if revision > v.s.current { // all pending changes are this command's: see readsRanges
		changes := int64(0)
		for _, added := range d.pendingKeys().in(from, end) {
			n, changes = n+int64(added), changes+1
		}
		v.pacer.extra += changes / fair.ChangesPerKey
	}
	v.noteScanProgress()
	return n
}
