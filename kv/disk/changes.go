package disk

import (
	"bytes"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/kv"
)

// Events are in the order of changes, and versions in the order of keys. So changes are read in parts: the events of a
// part, then its versions in the order of keys, which costs a third less. Small reads have small parts.
const (
	changesLeast    = 16
	changesMax      = 32768
	changesBytesMax = 4 << 20 // of keys and values; values beyond are read one by one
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
	v, before kv.Stored
	read      bool // v is there, with its value if that is wanted
}

// Changes implements kv.DiskReader.
func (r *reader) Changes(from, to int64, value bool, visit func(key []byte, v *kv.Stored) bool) error {
	events, err := r.also(appendEvent(nil, moment{mod: max(from, 0)}), appendEvent(nil, moment{mod: to + 1}))
	if err != nil {
		return err
	}
	defer r.done(events)
	var p part
	events.First()
	for n := changesLeast; events.Valid(); n = min(2*n, changesMax) {
		if err := p.readEvents(events, n); err != nil {
			return wrap(err)
		}
		if err := r.readPart(&p, value); err != nil {
			return wrap(err)
		}
		for i := range p.changes {
			c := &p.changes[i]
			if !c.read {
				if err := r.readMade(c, value); err != nil {
					return wrap(err)
				}
				c.v = r.v
			}
			if r.replaced = c.before; !visit(c.key, &c.v) {
				return nil
			}
		}
	}
	return wrap(events.Error())
}

// Replaced returns the version before the one that Changes is visiting, as far as its event has it. That saves a
// watcher that catches up a lookup for each change.
func (r *reader) Replaced() kv.Stored { return r.replaced }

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
	began := len(p.bytes)
	p.bytes = append(p.bytes, b...)
	return p.bytes[began:len(p.bytes):len(p.bytes)]
}

// readPart reads the versions of the part, in the order of keys.
func (r *reader) readPart(p *part, value bool) error {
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
		c := &p.changes[i]
		if err := r.readMade(c, value); err != nil {
			return err
		}
		if c.v, c.read = r.v, true; value {
			c.v.Value = p.keep(r.v.Value)
		}
	}
	return nil
}

// readMade reads the version that a change has made.
func (r *reader) readMade(c *made, value bool) error {
	r.buf = appendMoment(r.buf[:0], c.key, c.moment)
	if !r.it.SeekGE(r.buf) {
		if err := r.it.Error(); err != nil {
			return err
		}
		return errKey(r.buf)
	}
	found, err := r.read(r.it, value)
	if err != nil {
		return err
	}
	if !bytes.Equal(found, c.key) || (moment{r.v.ModRevision, r.v.Sub}) != c.moment {
		return errKey(r.buf)
	}
	return nil
}
