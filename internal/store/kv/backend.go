package kv

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/budget/fair"
)

// backend stores the keys: it is a Disk, with a cache and a write buffer in front of it. A change passes four stages:
//
//	stage    who sees it      where it is  what moves it on
//	pending  later commands   recent       Store.commit, at the end of the batch
//	backlog  readers          recent       writeBacklog: in bulk, or when a scan or a Sync needs it
//	written  readers          Disk         Disk.Sync, or a flush that the disk starts itself
//	durable  the next start   Disk
//
// Changes pass each stage in order, so the disk always has a prefix of the history. A revision becomes visible only
// after it has entered the backlog, so a reader can always get its revision onto the disk.
//
// For example, with written 8, visible 10 and current 11, a get of a key that changed at revision 10 finds it in
// recent. A range at revision 8 scans the disk. A range at revision 10 first writes the backlog, because only the disk
// has the keys in order. No reader sees revision 11.
//
// The disk gets the applied index in the same batch as the changes. So after a crash it has the state after some entry,
// and the log has the rest. Only a large command is written before it ends, and it is still atomic: see parts.go.
//
// The first disk error stops the backend for good, and with it the member: see fail.
type backend struct {
	disk Disk
	// refs counts the users of disk: the store until Close or Restore, pinned views, and goroutines of inBackground.
	// The last one closes disk, and then done. It never rises from zero.
	refs atomic.Int64
	done chan struct{}
	// closing is set while Store.Close waits for done. Long reads then fail, instead of delaying it.
	closing atomic.Bool

	recent  *recent // has all pending changes and the backlog's, and a lock of its own
	backlog backlog // has locks of its own

	trimming sync.Mutex // serializes Disk.Trim

	// Guarded by Store.mu.
	debt    trimDebt
	visible visibleTables

	// Owned by the applier.
	pending
	reader  cachedReader // serves the disk reads of commands; closed at each commit
	unpaced int          // committed bytes that throttle has not yet passed to Disk.AwaitCapacity
	misses  int64        // Disk.CacheMisses at the start of the last batch: see takeMisses

	// Owned by the applier, for large commands: see parts.go.
	partBytes  int          // bytes that a command may change before a part is committed
	start      commandStart // of the command being applied
	inParts    bool         // the disk has parts of the last command, whose end is not committed yet
	unfinished bool         // the disk has parts that a crash has left; they are removed before the next change

	failure struct {
		sync.Mutex
		err error // the first disk error; nil: there has been none
	}
}

func newBackend(disk Disk, cacheBytes int64) *backend {
	d := &backend{disk: disk, done: make(chan struct{}), partBytes: partBytesMax}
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
func (d *backend) acquire() bool {
	for {
		switch n := d.refs.Load(); {
		case n == 0:
			return false
		case d.refs.CompareAndSwap(n, n+1):
			return true
		}
	}
}

func (d *backend) release() {
	if d.refs.Add(-1) == 0 {
		if err := d.disk.Close(); err != nil {
			d.fail(err)
		}
		close(d.done)
	}
}

// fail records the first error and returns it. The member then stops: after an error the disk's contents are unknown.
func (d *backend) fail(err error) error {
	d.failure.Lock()
	defer d.failure.Unlock()
	if d.failure.err == nil {
		d.failure.err = err
	}
	return d.failure.err
}

func (d *backend) failed() error {
	d.failure.Lock()
	defer d.failure.Unlock()
	return d.failure.err
}

func (d *backend) failRead(err error) error {
	return d.fail(fmt.Errorf("kv: read from the store: %w", err))
}

// read runs a disk read for the view, without the lock. It first writes the backlog if the disk does not yet have the
// revision. An error is recorded in v.err, and makes the view unusable.
func (d *backend) read(v *view, revision int64, read func(DiskReader) error) {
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
	if v.reader == nil {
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
			v.err = v.backend.failRead(err)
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

// find returns the newest version of a key at or before the revision, which may be a tombstone. It returns the zero
// version if there is none.
func (d *backend) find(v *view, key string, revision int64, value bool) version {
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
func (d *backend) findWritten(v *view, key string, revision int64, value bool) (ver version) {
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
func (d *backend) scan(v *view, from, end string, revision int64, values bool, visit keyVisitor) {
	if v.applying {
		d.scanApplied(v, from, end, revision, values, visit)
		return
	}
	var ver version
	d.scanWritten(v, from, end, revision, values, func(key []byte, found *Stored) bool {
		ver = versionOf(found, values)
		return visit(string(key), &ver)
	})
}

// scanWritten is DiskReader.Scan for a view that is not applying a command.
func (d *backend) scanWritten(v *view, from, end string, revision int64, values bool,
	visit func([]byte, *Stored) bool) {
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
func (d *backend) count(v *view, from, end string, revision int64) (n int64) {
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
