package kv

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
)

// onDisk is the keys of a store that has them on a disk, and what is in memory of them.
//
// The commands of a batch change pending. Readers do not see that. They see what was committed to the disk, as of the
// revision that Store.show has told them. The cache and the tail only save them the way to the disk.
type onDisk struct {
	disk  Disk
	users atomic.Int64 // the store, and the views that may still read
	done  chan struct{}

	closing atomic.Bool // DurableStore.Close waits for the users

	cache cache
	tail  tail        // guarded by Store.mu
	debt  trimDebt    // guarded by Store.mu
	shown shownTables // guarded by Store.mu

	pending             // only the goroutine that applies uses it
	next     []logEntry // the same; commands taken from the batch that wait: see ondisk_lookahead.go
	cached   bool       // the same; the last batch has found all its keys in the cache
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
	d := &onDisk{disk: disk, done: make(chan struct{}), cache: newCache(cacheBytes), partBytes: math.MaxInt}
	if _, ok := disk.(undoer); ok {
		d.partBytes = partBytesMax
	}
	d.tail.from = disk.State().Current + 1
	d.batch.State = disk.State()
	d.pending.reset()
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

// read has the view read from the disk, without the lock. After an error the view is of no use.
func (d *onDisk) read(v *view, read func(DiskReader) error) {
	if v.err != nil {
		return
	}
	v.unlocked(func() {
		switch {
		case v.applying:
			v.err = d.reader.read(d.disk, read)
		case !v.held:
			v.err = errClosed
		default:
			v.err = readFrom(d.disk, read)
		}
	})
	if v.err != nil && v.err != errClosed {
		v.err = d.fail(fmt.Errorf("kv: read from the store: %w", v.err))
	}
}

func readFrom(disk Disk, read func(DiskReader) error) error {
	r, err := disk.Read()
	if err != nil {
		return err
	}
	return errors.Join(read(r), r.Close())
}

// keptReader is a reader that is made when it is first needed, and kept until the next commit: making one takes longer
// than what most commands read.
type keptReader struct{ r DiskReader }

func (k *keptReader) isOpen() bool { return k.r != nil }

func (k *keptReader) read(disk Disk, read func(DiskReader) error) (err error) {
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
	return Stored{Version: v.told(), Sub: v.sub, Length: v.length()}
}

// changeTo returns the change that makes a version of a key whose latest version is known.
func (c *chain) changeTo(next *version) DiskChange {
	change := DiskChange{Key: c.key, Now: next.stored()}
	if !c.latest.tombstone() {
		change.Before = c.latest.stored()
		change.Before.Value = nil
	}
	return change
}

// find returns a key with the newest version that is not newer than the revision, and perhaps others. It returns nil
// if there is none.
func (d *onDisk) find(v *view, key []byte, revision int64, value bool) *chain {
	if v.applying {
		if c := d.changed.find(key); c != nil && c.has(revision, value) {
			return c
		}
		if c, known := d.ahead[string(key)]; known && (c == nil || c.answers(revision, value)) {
			return c
		}
	}
	switch c := d.cache.find(key); {
	case c == nil:
	case c.answers(revision, value):
		return c
	case value && !v.applying && c.latest.mod <= revision && !v.meter.fits(int64(c.latest.elsewhere)):
		return nil // otherwise each of many concurrent reads would have a large value before it is rejected
	}
	var c *chain
	d.read(v, func(r DiskReader) error {
		found, ok, err := r.Find(string(key), revision, value)
		if ok {
			c = &chain{key: string(key), latest: versionOf(&found, value)}
		}
		return err
	})
	if c != nil && revision >= v.current {
		d.cache.offer(c, v.current)
	}
	return c
}

// answers reports whether the latest version is the one that a read at the revision wants.
func (c *chain) answers(revision int64, value bool) bool {
	return c.latest.mod <= revision && (!value || c.latest.elsewhere == 0)
}

// has reports whether a pending key has the version that a read at the revision wants. If not, that is a committed one.
func (c *chain) has(revision int64, value bool) bool {
	ver := c.newest(revision)
	return ver != nil && (!value || ver.elsewhere == 0)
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
	for more := true; more && v.err == nil; {
		more = false
		d.read(v, func(r DiskReader) error {
			n := 0
			return r.Scan(from, end, revision, values, func(key []byte, found *Stored) bool {
				if n++; n > keysPerReader {
					from, more = string(key), true
					return false
				}
				c := chain{key: string(key), latest: versionOf(found, values)}
				return visit(&c, &c.latest)
			})
		})
	}
}

// count is view.count for keys in [from, end).
func (d *onDisk) count(v *view, from, end string, revision int64) (n int64) {
	d.read(v, func(r DiskReader) (err error) {
		n, err = r.Count(from, end, revision)
		return err
	})
	for i := 0; v.applying && i < len(d.made) && d.made[i].now.mod <= revision; i++ {
		if c := &d.batch.Changes[i]; c.Key >= from && (end == "" || c.Key < end) {
			n += min(c.Now.Version.Version, 1) - min(c.Before.Version.Version, 1)
		}
	}
	return n
}
