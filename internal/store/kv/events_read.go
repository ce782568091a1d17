package kv

import "cmp"

// changesPerReader is how many changes are read before a reader is closed, rounded up to a whole revision.
const changesPerReader = 4000

// eventVisitor reports whether to continue. unread is the length of a wanted previous value that the event lacks,
// because its query is lazy.
type eventVisitor func(e *Event, unread int) bool

// events calls visit with the changes that a query selects. q.to is at most v.current.
func (d *backend) events(v *view, q eventQuery, previous Previous, visit eventVisitor) {
	if q.isSingleKey() { // otherwise each resumed watcher of an unchanged key would scan the tail
		q.to = min(q.to, d.recent.lastChange(q.key))
	}
	for more := true; more && q.from <= q.to && v.err == nil; {
		var few [4][]keyChange
		blocks, inTail := d.recent.changes(few[:0], position{mod: q.from}, position{mod: q.to + 1})
		if inTail && q.from != q.compacted {
			d.tailEvents(v, q, blocks, previous, visit)
			return
		}
		// The newest changes are read from the tail, so that the backlog need not be written for them.
		written := q
		written.to = min(q.to, max(q.from, d.backlog.written.Load()))
		q.from, more = d.writtenEvents(v, written, previous, visit)
	}
}

func (d *backend) tailEvents(v *view, q eventQuery, blocks [][]keyChange, previous Previous, visit eventVisitor) {
	var e Event
	v.shareReader()
	defer func() {
		v.closeReader()
		v.reader = nil
	}()
	for n, block := range blocks {
		if n > 0 {
			v.pause()
		}
		for i := range block {
			if !q.covers(block[i].key) {
				continue
			}
			var unread int
			e, unread = d.eventOf(v, &block[i], previous, q.isLazy)
			if v.err != nil || !visit(&e, unread) {
				return
			}
		}
	}
}

// writtenEvents visits the changes of one or more revisions, and returns the next revision to read. It buffers no
// changes: the previous values of one revision may not fit in memory.
func (d *backend) writtenEvents(v *view, q eventQuery, previous Previous, visit eventVisitor) (
	next int64, more bool) {
	next, more = q.to+1, true
	readNow := previous
	if q.isLazy {
		readNow = func(string) bool { return false }
	}
	d.read(v, q.to, func(r DiskReader) error {
		lookup := versionLookup{disk: d.disk}
		var e Event
		n, last := 0, int64(-1)
		onEvent := func(key string, now, before *Stored) bool {
			if n >= changesPerReader && now.ModRevision != last {
				next = now.ModRevision
				return false
			}
			n, last = n+1, now.ModRevision
			// Report only the last change of each key, as if the others had already been trimmed.
			obsolete := last == q.compacted && lookup.find(key, last).Sub != now.Sub
			if !obsolete && lookup.err == nil {
				e = storedEvent(key, now, before)
				unread := 0
				if q.isLazy && e.Before.Version > 0 && previous.wants(key) {
					unread = before.Length
				}
				more = visit(&e, unread)
			}
			return more && lookup.err == nil
		}
		err := r.Events(q.key, q.end, q.from, q.to, q.compacted, readNow.wants, onEvent)
		return cmp.Or(lookup.err, err, lookup.reader.close())
	})
	return next, more
}

// storedEvent copies an event from the disk.
func storedEvent(key string, now, before *Stored) Event {
	current := versionOf(now, true)
	e := Event{Key: key, Now: current.toVersion()}
	if current.number != 1 && before.Version.Version > 0 {
		prev := versionOf(before, len(before.Value) > 0)
		e.Before = prev.toVersion()
	}
	return e
}

// versionLookup is DiskReader.Find for use during a visit, while the first reader is in use.
type versionLookup struct {
	disk   Disk
	reader cachedReader
	err    error // the first error
}

// find returns a version without its value, or the zero Stored if there is none.
func (l *versionLookup) find(key string, revision int64) (found Stored) {
	l.err = cmp.Or(l.err, l.reader.read(l.disk, 0, func(r DiskReader) (err error) {
		found, _, err = r.Find(key, revision, false)
		return err
	}))
	return found
}

// eventOf returns the event of a change in the tail, and the length of its previous value if that stays unread.
func (d *backend) eventOf(v *view, c *keyChange, previous Previous, isLazy bool) (e Event, unread int) {
	e, before := Event{Key: c.key, Now: c.now.toVersion()}, c.before
	if c.now.number == 1 {
		return e, 0
	}
	if before.mod == c.now.mod { // the revision has changed the key more than once
		before = d.find(v, c.key, c.now.mod-1, false)
	}
	if before.unloaded > 0 && previous.wants(c.key) {
		switch {
		case d.recent.loadValue(&before):
		case isLazy:
			unread = int(before.unloaded)
		default:
			before = d.findWritten(v, c.key, c.now.mod-1, true)
		}
		d.recent.admitWatched(c.key, &c.now) // the next change of the key will need this as its previous value
	}
	if !before.tombstone() {
		e.Before = before.toVersion()
	}
	return e, unread
}
