package kv

import (
	"cmp"
	"slices"
)

// changesPerReader is how many changes are read before a reader is given back, and the rest of their last revision.
// Package disk reads them in parts of 16, 32 and so on: after 4,080 it would read a large one in vain.
const changesPerReader = 4000

// events is view.events.
func (d *onDisk) events(v *view, from, to, thinned int64, previous Previous, visit func(*Event) bool) {
	to = min(to, v.current)
	for goOn := true; goOn && from <= to && v.err == nil; {
		var few [4][]keyChange
		if blocks, ok := d.recent.changes(few[:0], moment{mod: from}, moment{mod: to + 1}); ok && from != thinned {
			d.tellAll(v, blocks, previous, visit)
			return
		}
		// The newest changes are read from the tail, so that the backlog need not be written for them.
		from, goOn = d.eventsFrom(v, from, min(to, max(from, d.backlog.written.Load())), thinned, previous, visit)
	}
}

func (d *onDisk) tellAll(v *view, blocks [][]keyChange, previous Previous, visit func(*Event) bool) {
	var e Event
	for n, block := range blocks {
		if n > 0 {
			v.pause()
		}
		for i := range block {
			if e = d.eventOf(v, &block[i], previous); v.err != nil || !visit(&e) {
				return
			}
		}
	}
}

// eventsFrom tells the changes of some revisions, and returns where the next ones begin. It keeps none of them: one
// revision can have replaced more than memory has room for.
func (d *onDisk) eventsFrom(v *view, from, to, thinned int64, previous Previous, visit func(*Event) bool) (
	next int64, goOn bool) {
	var e Event
	return d.someChanges(v, from, to, func(r changeReaders, key string, now *Stored) (bool, error) {
		made := versionOf(now, true)
		e = Event{Key: key, Now: made.told()}
		if made.mod == thinned {
			// Of each key there is only the last change, as if the others had been trimmed already.
			if newest, _, err := r.versions.Find(key, thinned, false); err != nil || newest.Sub != made.sub {
				return true, err
			}
		} else if made.number != 1 {
			before, err := r.before(key, made.mod, previous.wants(key))
			if err != nil {
				return false, err
			}
			if !before.tombstone() {
				e.Before = before.told()
			}
		}
		return visit(&e), nil
	})
}

// changeReaders is a reader that is visiting changes, and another one for lookups meanwhile.
type changeReaders struct{ changes, versions DiskReader }

// replacedReader is a DiskReader that knows, while Changes visits a version, which one that has replaced.
type replacedReader interface {
	// Replaced returns that version without its value. If it is a tombstone or not known, its Version is 0.
	Replaced() Stored
}

// before returns the version that the key being visited had before a revision.
func (r changeReaders) before(key string, revision int64, value bool) (version, error) {
	if changes, ok := r.changes.(replacedReader); ok && !value {
		if before := changes.Replaced(); before.Version.Version > 0 && before.ModRevision < revision {
			return versionOf(&before, false), nil
		}
	}
	found, ok, err := r.versions.Find(key, revision-1, value)
	if !ok {
		return version{}, err
	}
	return versionOf(&found, value), err
}

// someChanges calls visit with the changes of some revisions from from on, without the lock, until it returns false or
// an error of the disk. It returns where the next ones begin.
func (d *onDisk) someChanges(v *view, from, to int64, visit func(changeReaders, string, *Stored) (bool, error)) (
	next int64, goOn bool) {
	next, goOn = to+1, true
	d.read(v, to, func(changes DiskReader) error {
		return readFrom(d.disk, func(versions DiskReader) (err error) {
			n, last := 0, int64(-1)
			read := changes.Changes(from, to, !v.blankValues, func(key []byte, s *Stored) bool {
				if n++; n > changesPerReader && s.ModRevision != last {
					next = s.ModRevision
					return false
				}
				last = s.ModRevision
				goOn, err = visit(changeReaders{changes, versions}, string(key), s)
				return goOn && err == nil
			})
			return cmp.Or(err, read)
		})
	})
	return next, goOn && v.err == nil
}

// eventOf returns the event of a change in the tail.
func (d *onDisk) eventOf(v *view, c *keyChange, previous Previous) Event {
	e, before := Event{Key: c.key, Now: c.now.told()}, c.before
	switch {
	case c.now.number == 1:
		return e
	case before.mod == c.now.mod: // the revision has changed the key more than once
		before = d.find(v, c.key, c.now.mod-1, previous.wants(c.key))
	case before.elsewhere > 0 && previous.wants(c.key):
		if !d.recent.attach(&before) {
			before = d.findWritten(v, c.key, c.now.mod-1, true)
		}
		d.recent.offer(c.key, &c.now, c.now.mod-1) // the next change of the key will want this value
	}
	if !before.tombstone() {
		e.Before = before.told()
	}
	return e
}

// keeps reports whether a version is still part of the state after the last compaction, given the newest version of its
// key up to there.
func (v *view) keeps(ver, newest *Stored) bool {
	switch {
	case ver.ModRevision > v.compacted:
		return true
	case newest.ModRevision != ver.ModRevision || newest.Sub != ver.Sub:
		return false
	}
	return ver.Version.Version > 0 || ver.ModRevision == v.compacted
}

// eachChange calls visit with all versions up to a revision that the last compaction has left, in the order in which
// they were made, until visit fails. What visit is given is valid until it returns. Visit may use the reader.
// That can take an hour, so it ends when the store is closed.
func (d *onDisk) eachChange(v *view, revision int64, visit func(DiskReader, *Change) error) error {
	var stopped error
	var blank []byte
	kept := func(r changeReaders, key string, s *Stored) (bool, error) {
		if d.closing.Load() {
			stopped = errClosed
			return false, nil
		}
		if s.ModRevision <= v.compacted {
			if newest, _, err := r.versions.Find(key, v.compacted, false); err != nil || !v.keeps(s, &newest) {
				return true, err
			}
		}
		c := &Change{Key: key, Sub: s.Sub, Now: s.Version}
		if v.blankValues {
			blank = slices.Grow(blank, s.Length)
			c.Now.Value = blank[:s.Length]
		}
		stopped = visit(r.versions, c)
		return stopped == nil, nil
	}
	for from, goOn := int64(0), true; goOn && from <= revision; {
		from, goOn = d.someChanges(v, from, revision, kept)
	}
	return cmp.Or(stopped, v.err)
}

// hash hashes the history up to a revision.
func (d *onDisk) hash(v *view, revision int64, sum *historySum) error {
	sum.anyKept = d.count(v, "", "", revision) > 0
	return d.eachChange(v, revision, func(versions DiskReader, c *Change) error {
		h := hashed{key: c.Key, version: c.version()}
		if h.mod <= v.compacted && !h.tombstone() {
			now, _, err := versions.Find(c.Key, revision, false)
			if err != nil {
				return err
			}
			h.kept = now.ModRevision == h.mod && now.Sub == h.sub
		}
		sum.add(&h)
		return nil
	})
}

// version shares the value.
func (c *Change) version() version {
	n := &c.Now
	return version{
		value: n.Value, create: n.CreateRevision, mod: n.ModRevision, number: n.Version, lease: n.Lease, sub: c.Sub,
	}
}

// weigh is Store.Weigh.
func (d *onDisk) weigh(v *view, from, end string, most int, visit func(Weight)) (next string) {
	var w Weight
	var latest Stored
	flush := func() {
		if w.Key == "" {
			return
		}
		if w.Deleted = latest.Version.Version == 0; w.Deleted {
			w.Old = w.Bytes
		} else {
			w.Old = w.Bytes - latest.Bytes(len(w.Key))
		}
		visit(w)
	}
	d.read(v, v.current, func(r DiskReader) error {
		return r.Versions(from, 0, 0, false, func(key []byte, s *Stored) bool {
			if s.ModRevision > v.current {
				return end == "" || string(key) < end
			}
			if string(key) != w.Key {
				flush()
				w = Weight{}
				if end != "" && string(key) >= end {
					return false
				}
				if most--; most < 0 {
					next = string(key)
					return false
				}
				w.Key = string(key)
			}
			w.Bytes += s.Bytes(len(key))
			latest = *s
			latest.Value = nil
			return true
		})
	})
	flush()
	return next
}
