package disk

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Events are sorted by revision, and versions by key. So changes are read in chunks: first the chunk's events, then its
// versions in key order, which costs a third less. The first chunk has one change, and the size doubles as long as
// little has to be copied: copying large values would cost more than the ordering saves. Changes, whose callers read
// the whole history, keeps only the handle of a large value, and fetches the value when it is visited.
const (
	changesMax      = 32768
	changesBytesMax = 4 << 20 // of keys and values; further values are read one by one
	smallValueBytes = 1 << 10
)

// changeChunk is a run of consecutive changes.
type changeChunk struct {
	changes []changeRead
	order   []int  // indexes into changes, sorted by key
	bytes   []byte // keys and values
}

// changeRead is a change that is being read: which versions are needed, and the results.
type changeRead struct {
	position
	key       []byte
	name      string // the key, for Events
	v, before kv.Stored

	deletes         bool // the event says that v is a tombstone, so v needs no seek
	wantValue       bool // v is needed with its value
	wantBefore      bool // before must be looked up, because the event does not suffice
	wantBeforeValue bool // before is needed with its value
	done            bool // no more seeks are needed
	mayDefer        bool // a large value may stay in its file until it is visited

	deferred pebble.LazyValue // the handle of such a value; its Fetcher is nil otherwise
	fetcher  pebble.LazyFetcher
}

// Changes implements kv.DiskReader.
func (r *reader) Changes(from, to int64, value bool, visit func(key []byte, v *kv.Stored) bool) error {
	events, err := r.newIter(appendEvent(nil, position{mod: max(from, 0)}), appendEvent(nil, position{mod: to + 1}))
	if err != nil {
		return err
	}
	defer r.closeIter(events)
	var p changeChunk
	events.First()
	for n := 1; events.Valid(); {
		if err := p.readEvents(events, n); err != nil {
			return wrap(err)
		}
		for i := range p.changes {
			p.changes[i].wantValue, p.changes[i].mayDefer = value, value
		}
		if err := r.readChunk(&p); err != nil {
			return wrap(err)
		}
		if more, err := r.visitChunk(&p, func(c *changeRead) bool { return visit(c.key, &c.v) }); !more {
			return wrap(err)
		}
		n = p.nextSize(n)
	}
	return wrap(events.Error())
}

// visitChunk visits a chunk, and reads what readChunk has skipped. Those values are copied only if the iterator has to
// move on.
func (r *reader) visitChunk(p *changeChunk, visit func(*changeRead) bool) (more bool, err error) {
	var scratch changeChunk
	for i := range p.changes {
		c := &p.changes[i]
		if !c.done {
			scratch.bytes = r.scratch[:0]
			err = r.readChange(c, r.it.SeekPrefixGE, &scratch) // unlike SeekGE, it uses the Bloom filters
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

// nextSize returns the size of the next chunk, given the size n of this one.
func (p *changeChunk) nextSize(n int) int {
	values, copied := 0, 0
	for i := range p.changes {
		if c := &p.changes[i]; c.deferred.Fetcher != nil {
			values++
		} else if c.wantValue {
			values, copied = values+1, copied+c.v.Length+len(c.before.Value)
		}
	}
	if copied > values*smallValueBytes {
		return 1
	}
	return min(2*n, changesMax)
}

// readEvents reads the next n events, or fewer if their keys are long.
func (p *changeChunk) readEvents(events *pebble.Iterator, n int) error {
	p.reset()
	for ; events.Valid() && !p.full(n); events.Next() {
		m, c, err := readEvent(events)
		if err != nil {
			return err
		}
		p.add(m, c.key)
	}
	return nil
}

// readEvent decodes the event at the iterator's position. The key aliases the iterator.
func readEvent(events *pebble.Iterator) (m position, c change, err error) {
	m, err = parseEvent(events.Key())
	if err != nil {
		return m, c, err
	}
	b, err := events.ValueAndErr()
	if err != nil {
		return m, c, err
	}
	c, err = parseChange(b)
	return m, c, err
}

func (p *changeChunk) reset() { p.changes, p.order, p.bytes = p.changes[:0], p.order[:0], p.bytes[:0] }

func (p *changeChunk) full(n int) bool {
	return len(p.changes) >= n || len(p.bytes) >= changesBytesMax/2
}

// add appends a change, with a copy of its key.
func (p *changeChunk) add(m position, key []byte) *changeRead {
	p.order = append(p.order, len(p.changes))
	p.changes = append(p.changes, changeRead{position: m, key: p.copy(key)})
	return &p.changes[len(p.changes)-1]
}

// copy copies bytes that belong to an iterator.
func (p *changeChunk) copy(b []byte) []byte {
	start := len(p.bytes)
	p.bytes = append(p.bytes, b...)
	return p.bytes[start:len(p.bytes):len(p.bytes)]
}

// sortUnread leaves in p.order the changes that are not done, in key order.
func (p *changeChunk) sortUnread() {
	p.order = slices.DeleteFunc(p.order, func(i int) bool { return p.changes[i].done })
	slices.SortFunc(p.order, func(a, b int) int {
		if c := bytes.Compare(p.changes[a].key, p.changes[b].key); c != 0 {
			return c
		}
		return b - a // the newest version comes first
	})
}

// readChunk reads the versions of the chunk, in key order.
func (r *reader) readChunk(p *changeChunk) error {
	if p.sortUnread(); len(p.order) == 1 && !p.changes[p.order[0]].mayDefer {
		return nil
	}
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
func (r *reader) readAhead(c *changeRead, p *changeChunk) error {
	if c.done = true; !c.mayDefer {
		err := r.readChange(c, r.it.SeekGE, p)
		if c.wantBefore {
			c.before.Value = p.copy(c.before.Value)
		} else {
			c.v.Value = p.copy(c.v.Value)
		}
		return err
	}
	if err := r.readVersion(c.key, c.position, false, r.it.SeekGE); err != nil {
		return err
	}
	if v := r.it.LazyValue(); r.v.Length > smallValueBytes && pebblefmt.InBlobFile(v) {
		c.v = r.v
		c.deferred, p.bytes = v.Clone(p.bytes, &c.fetcher) // it is valid until the iterator is closed
		return nil
	}
	err := r.value(r.it)
	c.v = r.v
	c.v.Value = p.copy(c.v.Value)
	return err
}

// readChange reads the versions of a change. The value that it reads last aliases the iterator; the other is copied
// into p.
func (r *reader) readChange(c *changeRead, seek func([]byte) bool, p *changeChunk) error {
	if c.deletes {
		return r.readDelete(c, seek)
	}
	if err := r.readVersion(c.key, c.position, c.wantValue, seek); err != nil {
		return err
	}
	if c.v, c.wantBefore = r.v, c.wantBefore && r.v.Version.Version != 1; !c.wantBefore {
		return nil
	}
	c.v.Value = p.copy(c.v.Value)
	return r.readBefore(c, r.it.Next()) // a key's older versions follow it
}

// readDelete is readChange for a tombstone, which its event describes in full.
func (r *reader) readDelete(c *changeRead, seek func([]byte) bool) error {
	c.v = kv.Stored{Version: kv.Version{ModRevision: c.mod}, Sub: c.sub}
	if !c.wantBefore {
		return nil
	}
	// Pebble turns a seek into a few steps only if it follows another seek. After a Next, it would search every level.
	r.buf = appendAt(r.buf[:0], c.key, c.mod-1)
	return r.readBefore(c, seek(r.buf))
}

// readBefore reads the key's last version before the revision of a change, from the iterator's position on.
func (r *reader) readBefore(c *changeRead, valid bool) error {
	for ; valid; valid = r.it.Next() {
		found, err := r.read(r.it, false)
		if err != nil || !bytes.Equal(found, c.key) {
			return err
		}
		if r.v.ModRevision < c.mod {
			if c.wantBeforeValue {
				err = r.value(r.it)
			}
			c.before = r.v
			return err
		}
	}
	return r.it.Error()
}

// readVersion reads the version of a key at a position into r.v. The version must exist.
func (r *reader) readVersion(key []byte, m position, value bool, seek func([]byte) bool) error {
	r.buf = appendPosition(r.buf[:0], key, m)
	positioned := r.it.Valid() && compare(r.it.Key(), r.buf) == 0 // it was the previous version of the last change
	if !positioned && !seek(r.buf) {
		return cmp.Or(r.it.Error(), errKey(r.buf))
	}
	found, err := r.read(r.it, value)
	if err == nil && (!bytes.Equal(found, key) || (position{r.v.ModRevision, r.v.Sub}) != m) {
		return errKey(r.buf)
	}
	return err
}
