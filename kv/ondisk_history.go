package kv

import "cmp"

// changesPerReader is how many changes are read before a reader is closed, rounded up to a whole revision. Package disk
// reads changes in chunks of 1, 2, 4 and so on, so a limit above 4,095 would waste most of a large chunk.
const changesPerReader = 4000

// events implements view.events.
func (d *onDisk) events(v *view, from, to, compacted int64, previous Previous, visit func(*Event) bool) {
	to = min(to, v.current)
	for more := true; more && from <= to && v.err == nil; {
		var few [4][]keyChange
		if blocks, ok := d.recent.changes(few[:0], position{mod: from}, position{mod: to + 1}); ok &&
			from != compacted {
			d.visitAll(v, blocks, previous, visit)
			return
		}
		// The newest changes are read from the tail, so that the backlog need not be written for them.
		from, more = d.eventsFrom(v, from, min(to, max(from, d.backlog.written.Load())), compacted, previous, visit)
	}
}

func (d *onDisk) visitAll(v *view, blocks [][]keyChange, previous Previous, visit func(*Event) bool) {
	var e Event
	v.reader = new(cachedReader) // opening a reader takes half as long as finding a previous value with it
	defer func() {
		if err := v.reader.close(); err != nil {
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

// eventsFrom visits the changes of one or more revisions, and returns the next revision to read. It buffers no changes:
// the previous values of one revision may not fit in memory.
func (d *onDisk) eventsFrom(v *view, from, to, compacted int64, previous Previous, visit func(*Event) bool) (
	next int64, more bool) {
	var e Event
	want := func(key string) (now, before bool) {
		now = v.wanted == nil || v.wanted(key)
		return now, now && previous.wants(key)
	}
	return d.readChanges(v, from, to, want, func(find finder, key string, now, before *Stored) (bool, error) {
		current := versionOf(now, true)
		e = Event{Key: key, Now: current.toVersion()}
		if current.mod == compacted {
			// Report only the last change of each key, as if the others had already been trimmed.
			if newest, err := find(key, compacted, false); err != nil || newest.Sub != current.sub {
				return true, err
			}
		} else if current.number != 1 && before.Version.Version > 0 {
			prev := versionOf(before, len(before.Value) > 0)
			e.Before = prev.toVersion()
		}
		return visit(&e), nil
	})
}

// eventReader is a DiskReader that reads a change together with the version before it.
type eventReader interface {
	// Events is Changes with the version that the key had at the revision before; its Version is 0 if there is none.
	// want selects which of the two values to read. If it selects neither, now may have only its ModRevision and Sub.
	Events(from, to int64, want func(key string) (now, before bool), visit func(key string, now, before *Stored) bool,
	) error
}

// finder is DiskReader.Find for use during a visit. It returns the zero Stored if there is no version.
type finder func(key string, revision int64, value bool) (Stored, error)

// readEvents is eventReader.Events for any reader. If want is nil, before is empty, and value applies to now.
func readEvents(
	r DiskReader, find finder, from, to int64, value bool, want func(string) (now, before bool),
	visit func(key string, now, before *Stored) bool,
) (findErr error) {
	if events, ok := r.(eventReader); ok && want != nil {
		return events.Events(from, to, want, visit)
	}
	var before Stored
	err := r.Changes(from, to, value, func(k []byte, now *Stored) bool {
		key := string(k)
		if before = (Stored{}); want != nil && now.Version.Version != 1 {
			_, value := want(key)
			before, findErr = find(key, now.ModRevision-1, value)
		}
		return findErr == nil && visit(key, now, &before)
	})
	return cmp.Or(findErr, err)
}

// readChanges calls visit with the changes of one or more revisions, starting at from, until visit returns false or a
// disk error. It does not hold the lock. It returns the next revision to read. want is as for readEvents.
func (d *onDisk) readChanges(
	v *view, from, to int64, want func(string) (now, before bool),
	visit func(find finder, key string, now, before *Stored) (bool, error),
) (next int64, more bool) {
	next, more = to+1, true
	d.read(v, to, func(changes DiskReader) (visitErr error) {
		var versions cachedReader // most reads need none
		find := func(key string, revision int64, value bool) (found Stored, err error) {
			err = versions.read(d.disk, 0, func(r DiskReader) (err error) {
				found, _, err = r.Find(key, revision, value)
				return err
			})
			return found, err
		}
		n, last := 0, int64(-1)
		err := readEvents(changes, find, from, to, true, want, func(key string, now, before *Stored) bool {
			if n++; n > changesPerReader && now.ModRevision != last {
				next = now.ModRevision
				return false
			}
			last = now.ModRevision
			more, visitErr = visit(find, key, now, before)
			return more && visitErr == nil
		})
		return cmp.Or(visitErr, err, versions.close())
	})
	return next, more && v.err == nil
}

// eventOf returns the event of a change in the tail.
func (d *onDisk) eventOf(v *view, c *keyChange, previous Previous) Event {
	e, before := Event{Key: c.key, Now: c.now.toVersion()}, c.before
	switch {
	case c.now.number == 1, v.wanted != nil && !v.wanted(c.key):
		return e
	case before.mod == c.now.mod: // the revision has changed the key more than once
		before = d.find(v, c.key, c.now.mod-1, previous.wants(c.key))
	case before.unloaded > 0 && previous.wants(c.key):
		if !d.recent.loadValue(&before) {
			before = d.findWritten(v, c.key, c.now.mod-1, true)
		}
		d.recent.admitWatched(c.key, &c.now) // the next change of the key will need this as its previous value
	}
	if !before.tombstone() {
		e.Before = before.toVersion()
	}
	return e
}

// weigh implements Store.Weigh.
func (d *onDisk) weigh(v *view, from, end string, limit int, visit func(Weight)) (next string) {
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
				if limit--; limit < 0 {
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
