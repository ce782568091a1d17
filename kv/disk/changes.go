package disk

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/kv"
)

// Events are in the order of changes, and versions in the order of keys. So changes are read in parts: the events of a
// part, then its versions in the order of keys, which costs a third less. Parts start with one change, and double while
// little has to be copied: large values would cost more than the order saves. Changes, whose callers read the whole
// history, keeps only the handle of a large value, and fetches it when it is visited.
const (
	changesMax      = 32768
	changesBytesMax = 4 << 20 // of keys and values; values beyond are read one by one
	smallValueBytes = 1 << 10
)

// part is some changes that follow each other.
type part struct {
	changes []made
	order   []int  // of changes, by key
	bytes   []byte // keys and values
}

// made is a version that a change has made.
type made struct {
	moment
	key       []byte
	name      string // the key, for Events
	v, before kv.Stored

	value    bool // v is wanted with its value
	previous bool // before is to be looked up, if the event does not suffice
	both     bool // and is wanted with its value
	read     bool // nothing is left to seek
	mayDefer bool // a large value may stay in its file until it is visited

	deferred pebble.LazyValue // such a value; it has no Fetcher otherwise
	fetcher  pebble.LazyFetcher
}

// Changes implements kv.DiskReader.
func (r *reader) Changes(from, to int64, value bool, visit func(key []byte, v *kv.Stored) bool) error {
	return r.changes(from, to, func(c *made) { c.value, c.mayDefer = value, value },
		func(c *made) bool { return visit(c.key, &c.v) })
}

// Events implements the eventReader of package kv.
func (r *reader) Events(
	from, to int64, want func(key string) (now, before bool), visit func(key string, now, before *kv.Stored) bool,
) error {
	return r.changes(from, to, func(c *made) {
		c.name = string(c.key)
		c.value, c.both = want(c.name)
		// The event has the version that it has replaced, without a value. That may be of the same revision, and its
		// numbers are missing if 0.2.0 has written it.
		if c.previous = c.both || c.before.Version.Version == 0 || c.before.ModRevision == c.mod; c.previous {
			c.before = kv.Stored{}
		}
		if c.read = !c.value; c.read {
			c.v.ModRevision, c.v.Sub = c.mod, c.sub
		}
	}, func(c *made) bool { return visit(c.name, &c.v, &c.before) })
}

// changes has plan say what to read of each change, and then visits it.
func (r *reader) changes(from, to int64, plan func(*made), visit func(*made) bool) error {
	events, err := r.also(appendEvent(nil, moment{mod: max(from, 0)}), appendEvent(nil, moment{mod: to + 1}))
	if err != nil {
		return err
	}
	defer r.done(events)
	var p part
	events.First()
	for n := 1; events.Valid(); {
		if err := p.readEvents(events, n); err != nil {
			return wrap(err)
		}
		for i := range p.changes {
			plan(&p.changes[i])
		}
		if err := r.readPart(&p); err != nil {
			return wrap(err)
		}
		if goOn, err := r.visitPart(&p, visit); !goOn {
			return wrap(err)
		}
		n = p.nextSize(n)
	}
	return wrap(events.Error())
}

// visitPart reads what readPart has left. Those values are copied only if the iterator has to move on.
func (r *reader) visitPart(p *part, visit func(*made) bool) (goOn bool, err error) {
	var scratch part
	for i := range p.changes {
		c := &p.changes[i]
		if !c.read {
			scratch.bytes = r.scratch[:0]
			err = r.readMade(c, r.it.SeekPrefixGE, &scratch) // unlike SeekGE, it uses the Bloom filters
			r.scratch = scratch.bytes
		} else if c.deferred.Fetcher != nil {
			err = r.fetch(c.deferred, c.key, &c.v)
		}
		if err != nil || !visit(c) {
			return false, err
		}
	}
	return true, nil
}

// nextSize returns the size of the part after this one, whose size was n.
func (p *part) nextSize(n int) int {
	values, copied := 0, 0
	for i := range p.changes {
		if c := &p.changes[i]; c.deferred.Fetcher != nil {
			values++
		} else if c.value {
			values, copied = values+1, copied+c.v.Length+len(c.before.Value)
		}
	}
	if copied > values*smallValueBytes {
		return 1
	}
	return min(2*n, changesMax)
}

// readEvents reads the next n events, or fewer if their keys are long.
func (p *part) readEvents(events *pebble.Iterator, n int) error {
	p.changes, p.order, p.bytes = p.changes[:0], p.order[:0], p.bytes[:0]
	for ; events.Valid() && len(p.changes) < n && len(p.bytes) < changesBytesMax/2; events.Next() {
		m, err := parseEvent(events.Key())
		if err != nil {
			return err
		}
		b, err := events.ValueAndErr()
		if err != nil {
			return err
		}
		c, err := parseChange(b)
		if err != nil {
			return err
		}
		p.order = append(p.order, len(p.changes))
		p.changes = append(p.changes, made{moment: m, key: p.keep(c.key), before: c.before})
	}
	return nil
}

// keep copies bytes that an iterator has given.
func (p *part) keep(b []byte) []byte {
	start := len(p.bytes)
	p.bytes = append(p.bytes, b...)
	return p.bytes[start:len(p.bytes):len(p.bytes)]
}

// readPart reads the versions of the part, in the order of keys.
func (r *reader) readPart(p *part) error {
	if p.order = slices.DeleteFunc(p.order, func(i int) bool { return p.changes[i].read }); len(p.order) == 0 ||
		len(p.order) == 1 && !p.changes[p.order[0]].mayDefer {
		return nil
	}
	slices.SortFunc(p.order, func(a, b int) int {
		if c := bytes.Compare(p.changes[a].key, p.changes[b].key); c != 0 {
			return c
		}
		return b - a // the newest version comes first
	})
	for _, i := range p.order {
		if len(p.bytes) > changesBytesMax {
			return nil
		}
		if err := r.readAhead(&p.changes[i], p); err != nil {
			return err
		}
	}
	return nil
}

// readAhead reads the versions of a change into p.
func (r *reader) readAhead(c *made, p *part) error {
	if c.read = true; !c.mayDefer {
		err := r.readMade(c, r.it.SeekGE, p)
		if c.previous {
			c.before.Value = p.keep(c.before.Value)
		} else {
			c.v.Value = p.keep(c.v.Value)
		}
		return err
	}
	if err := r.readVersion(c.key, c.moment, false, r.it.SeekGE); err != nil {
		return err
	}
	if v := r.it.LazyValue(); r.v.Length > smallValueBytes && blobFetcher(v) != nil {
		c.v = r.v
		c.deferred, p.bytes = v.Clone(p.bytes, &c.fetcher) // it is valid until the iterator is closed
		return nil
	}
	err := r.value(r.it)
	c.v = r.v
	c.v.Value = p.keep(c.v.Value)
	return err
}

// readMade reads the versions of a change. The value that it reads last is the iterator's, and p keeps the other.
func (r *reader) readMade(c *made, seek func([]byte) bool, p *part) error {
	if err := r.readVersion(c.key, c.moment, c.value, seek); err != nil {
		return err
	}
	if c.v, c.previous = r.v, c.previous && r.v.Version.Version != 1; !c.previous {
		return nil
	}
	c.v.Value = p.keep(c.v.Value)
	for r.it.Next() { // a key's older versions follow it
		found, err := r.read(r.it, false)
		if err != nil || !bytes.Equal(found, c.key) {
			return err
		}
		if r.v.ModRevision < c.mod {
			if c.both {
				err = r.value(r.it)
			}
			c.before = r.v
			return err
		}
	}
	return r.it.Error()
}

// readVersion reads the version of a key that was made at a moment into r.v. That has to exist.
func (r *reader) readVersion(key []byte, m moment, value bool, seek func([]byte) bool) error {
	if r.buf = appendMoment(r.buf[:0], key, m); !seek(r.buf) {
		return cmp.Or(r.it.Error(), errKey(r.buf))
	}
	found, err := r.read(r.it, value)
	if err == nil && (!bytes.Equal(found, key) || (moment{r.v.ModRevision, r.v.Sub}) != m) {
		return errKey(r.buf)
	}
	return err
}
