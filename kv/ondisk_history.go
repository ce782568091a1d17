package kv

import (
	"cmp"
	"slices"
)

// changesPerReader is how many changes are read before a reader is given back, and the rest of their last revision.
// Package disk reads them in parts of 1, 2, 4 and so on: after 4,095 it would read a large one in vain.
const changesPerReader = 4000

// events is view.events.
func (d *onDisk) events(v *view, from, to, thinned int64, previous Previous, visit func(*Event) bool) {
	to = min(to, v.current)
	for goOn := true; goOn && from <= to && v.err == nil; {
		var few [4][]keyChange
		if blocks, ok := d.recent.changes(few[:0], moment{mod: from}, moment{mod: to + 1}); ok && from != thinned {
			d.visitAll(v, blocks, previous, visit)
			return
		}
		// The newest changes are read from the tail, so that the backlog need not be written for them.
		from, goOn = d.eventsFrom(v, from, min(to, max(from, d.backlog.written.Load())), thinned, previous, visit)
	}
}

func (d *onDisk) visitAll(v *view, blocks [][]keyChange, previous Previous, visit func(*Event) bool) {
	var e Event
	v.reader = new(keptReader) // opening a reader takes half as long as finding a previous value with it
	defer func() {
		if err := v.reader.end(); err != nil {
			v.err = d.failRead(err)
		}
		v.reader = nil
	}()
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

// eventsFrom reports the changes of some revisions, and returns where the next ones start. It keeps none of them: one
// revision can have replaced more than fits in memory.
func (d *onDisk) eventsFrom(v *view, from, to, thinned int64, previous Previous, visit func(*Event) bool) (
	next int64, goOn bool) {
	var e Event
	want := func(key string) (now, before bool) {
		now = v.wanted == nil || v.wanted(key)
		return now, now && previous.wants(key)
	}
	return d.someChanges(v, from, to, want, func(find finder, key string, now, before *Stored) (bool, error) {
		made := versionOf(now, true)
		e = Event{Key: key, Now: made.toVersion()}
		if made.mod == thinned {
			// Of each key there is only the last change, as if the others had been trimmed already.
			if newest, err := find(key, thinned, false); err != nil || newest.Sub != made.sub {
				return true, err
			}
		} else if made.number != 1 && before.Version.Version > 0 {
			was := versionOf(before, len(before.Value) > 0)
			e.Before = was.toVersion()
		}
		return visit(&e), nil
	})
}

// eventReader is a DiskReader that reads a change together with the version before it.
type eventReader interface {
	// Events is Changes with the version that the key had at the revision before; its Version is 0 if there is none.
	// want says which of the two values to read. If it wants neither, now may have only its ModRevision and Sub.
	Events(from, to int64, want func(key string) (now, before bool), visit func(key string, now, before *Stored) bool,
	) error
}

// finder is DiskReader.Find for use during a visit. The result has no revision if there is none.
type finder func(key string, revision int64, value bool) (Stored, error)

// readEvents is eventReader.Events for any reader. If want is nil, before is empty, and value applies to now.
func readEvents(
	r DiskReader, find finder, from, to int64, value bool, want func(string) (now, before bool),
	visit func(key string, now, before *Stored) bool,
) (failed error) {
	if events, ok := r.(eventReader); ok && want != nil {
		return events.Events(from, to, want, visit)
	}
	var before Stored
	err := r.Changes(from, to, value, func(k []byte, now *Stored) bool {
		key := string(k)
		if before = (Stored{}); want != nil && now.Version.Version != 1 {
			_, value := want(key)
			before, failed = find(key, now.ModRevision-1, value)
		}
		return failed == nil && visit(key, now, &before)
	})
	return cmp.Or(failed, err)
}

// someChanges calls visit with the changes of some revisions from from on, without the lock, until it returns false or
// an error of the disk. It returns where the next ones start. want is as for readEvents.
func (d *onDisk) someChanges(
	v *view, from, to int64, want func(string) (now, before bool),
	visit func(find finder, key string, now, before *Stored) (bool, error),
) (next int64, goOn bool) {
	next, goOn = to+1, true
	d.read(v, to, func(changes DiskReader) (failed error) {
		var versions keptReader // most reads need none
		find := func(key string, revision int64, value bool) (found Stored, err error) {
			err = versions.read(d.disk, 0, func(r DiskReader) (err error) {
				found, _, err = r.Find(key, revision, value)
				return err
			})
			return found, err
		}
		n, last := 0, int64(-1)
		err := readEvents(changes, find, from, to, !v.blankValues, want, func(key string, now, before *Stored) bool {
			if n++; n > changesPerReader && now.ModRevision != last {
				next = now.ModRevision
				return false
			}
			last = now.ModRevision
			goOn, failed = visit(find, key, now, before)
			return goOn && failed == nil
		})
		return cmp.Or(failed, err, versions.end())
	})
	return next, goOn && v.err == nil
}

// eventOf returns the event of a change in the tail.
func (d *onDisk) eventOf(v *view, c *keyChange, previous Previous) Event {
	e, before := Event{Key: c.key, Now: c.now.toVersion()}, c.before
	switch {
	case c.now.number == 1, v.wanted != nil && !v.wanted(c.key):
		return e
	case before.mod == c.now.mod: // the revision has changed the key more than once
		before = d.find(v, c.key, c.now.mod-1, previous.wants(c.key))
	case before.elsewhere > 0 && previous.wants(c.key):
		if !d.recent.attach(&before) {
			before = d.findWritten(v, c.key, c.now.mod-1, true)
		}
		d.recent.admitWatched(c.key, &c.now) // the next change of the key will want this value
	}
	if !before.tombstone() {
		e.Before = before.toVersion()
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
// they were made, until visit fails. What visit is given is valid until it returns. Visit may use the finder.
// That can take an hour, so it ends when the store is closed.
func (d *onDisk) eachChange(v *view, revision int64, visit func(finder, *Change) error) error {
	var stopped error
	var blank []byte
	var c Change
	kept := func(find finder, key string, s, _ *Stored) (bool, error) {
		if d.closing.Load() {
			stopped = errClosed
			return false, nil
		}
		if s.ModRevision <= v.compacted {
			if newest, err := find(key, v.compacted, false); err != nil || !v.keeps(s, &newest) {
				return true, err
			}
		}
		c = Change{Key: key, Sub: s.Sub, Now: s.Version}
		if v.blankValues {
			blank = slices.Grow(blank, s.Length)
			c.Now.Value = blank[:s.Length]
		}
		stopped = visit(find, &c)
		return stopped == nil, nil
	}
	for from, goOn := int64(0), true; goOn && from <= revision; {
		from, goOn = d.someChanges(v, from, revision, nil, kept)
	}
	return cmp.Or(stopped, v.err)
}

// hash hashes the history up to a revision.
func (d *onDisk) hash(v *view, revision int64, sum *historySum) error {
	sum.anyKept = d.count(v, "", "", revision) > 0
	return d.eachChange(v, revision, func(find finder, c *Change) error {
		h := hashed{key: c.Key, version: c.version()}
		if h.mod <= v.compacted && !h.tombstone() {
			now, err := find(c.Key, revision, false)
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
