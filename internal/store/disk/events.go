package disk

import (
	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/internal/base/parallel"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// There are two ways to find the changes of a key range. A scan of the events, in revision order, also reads the
// changes of all other keys. A scan of the range's versions, in key order, also reads its unchanged keys. Neither count
// is known in advance, so the scans alternate: each event of another key pays for one step of the key scan. If the key
// scan finishes, the event scan jumps over what it has covered. That costs at most twice as much as the cheaper scan.
const (
	// skippedFree is how many events of other keys are skipped before a key scan starts, and skippedPerChange how many
	// more for each change that is found. A short history or a busy range thus needs no key scan.
	skippedFree, skippedPerChange = 64, 8
	// skippedPerVisit is how many events of other keys are skipped for each that is visited. Without these visits the
	// caller could not interrupt a long scan.
	skippedPerVisit = 64
	// readAheadBytes is the approximate size of a chunk. A watcher stops after a few of them, and wastes the rest of
	// the last one.
	readAheadBytes = 48 << 10
)

// Events implements kv.DiskReader.
func (r *reader) Events(
	key, end string, from, to, compacted int64, previous func(key string) bool,
	visit func(key string, now, before *kv.Stored) bool,
) error {
	f := changeFinder{r: r, key: key, end: end, at: position{mod: max(from, 1)}, stop: position{mod: to + 1}}
	defer f.close()
	visitChange := func(c *changeRead) bool { return visit(c.name, &c.v, &c.before) }
	var p changeChunk
	misses, readChunk := r.s.newMissDetector(), (*reader).readChunk
	for n := 1; f.more(); {
		if err := f.fill(&p, n); err != nil {
			return wrap(err)
		}
		for i := range p.changes {
			p.changes[i].planEvent(compacted, previous)
		}
		if err := readChunk(r, &p); err != nil {
			return wrap(err)
		}
		if more, err := r.visitChunk(&p, visitChange); !more {
			return wrap(err)
		}
		if misses.update(len(p.changes)) {
			n, readChunk = parallel.Reads, (*reader).readChunkInParallel
		} else {
			n, readChunk = min(p.nextSize(n), 1+n*readAheadBytes/(1+len(p.bytes))), (*reader).readChunk
		}
	}
	return nil
}

// planEvent selects what Events reads of a change.
func (c *changeRead) planEvent(compacted int64, previous func(key string) bool) {
	c.name = string(c.key)
	if c.done {
		c.v.ModRevision, c.v.Sub = c.mod, c.sub
		return
	}
	c.wantValue = true
	if c.mod == compacted { // a search for the version before would step over the tombstones of all trimmed ones
		c.before = kv.Stored{}
		return
	}
	c.wantBeforeValue = previous(c.name)
	// An event has the superseded version, without its value. That version may be of the same revision, and has no
	// numbers if 0.2.0 wrote the event.
	c.wantBefore = c.wantBeforeValue || c.before.Version.Version == 0 || c.before.ModRevision == c.mod
	if c.wantBefore {
		c.before = kv.Stored{}
	}
}

// changeFinder is a cursor over the changes of the keys [key, end), in revision order.
type changeFinder struct {
	r        *reader
	key, end string
	at, stop position      // the changes in [at, stop) are still to be found
	found    []foundChange // the result of the last key scan; all are before at

	events     *pebble.Iterator // nil until it is needed
	positioned bool             // events is on the event before at
	skipped    int              // events of other keys

	keys   *keyScan // nil unless one is in progress
	credit int      // skipped events that the key scan has not spent
}

func (f *changeFinder) more() bool { return len(f.found) > 0 || f.at.before(f.stop) }

// fill replaces the chunk with the next n changes, or fewer if their keys are long.
func (f *changeFinder) fill(p *changeChunk, n int) (err error) {
	p.reset()
	single := isSingleKey(f.key, f.end)
	for err == nil && f.more() && !p.full(n) {
		switch {
		case len(f.found) > 0:
			p.add(f.found[0].position, f.found[0].key)
			f.found = f.found[1:]
			if len(f.found) == 0 {
				return nil // the caller may not need another scan
			}
		case single || f.credit > skippedFree:
			err = f.stepKeys()
		default:
			err = f.stepEvents(p)
		}
	}
	return err
}

func isSingleKey(key, end string) bool {
	return len(end) == len(key)+1 && end[len(key)] == 0 && end[:len(key)] == key
}

// stepEvents reads one event, and adds it to the chunk if it is to be visited.
func (f *changeFinder) stepEvents(p *changeChunk) (err error) {
	if f.events == nil {
		f.events, err = f.r.newIter(appendEvent(nil, f.at), appendEvent(nil, f.stop))
		if err != nil {
			return err
		}
	}
	if !f.nextEvent() {
		f.at = f.stop
		return f.events.Error()
	}
	m, c, err := readEvent(f.events)
	if err != nil {
		return err
	}
	f.at = position{m.mod, m.sub + 1}
	if (span{from: f.key, end: f.end}).contains(c.key) {
		f.credit -= skippedPerChange
		added := p.add(m, c.key)
		added.before, added.deletes = c.before, c.deletes
		return nil
	}
	f.credit++
	f.skipped++
	if f.skipped%skippedPerVisit == 0 {
		p.add(m, c.key).done = true
	}
	return nil
}

func (f *changeFinder) nextEvent() bool {
	if f.positioned {
		return f.events.Next()
	}
	f.positioned = true
	return f.events.SeekGE(appendEvent(nil, f.at))
}

// stepKeys scans one key. After the last one, it takes the changes that the event scan has not found meanwhile.
func (f *changeFinder) stepKeys() error {
	if f.keys == nil {
		f.keys = &keyScan{r: f.r, key: f.key, end: f.end, stop: f.stop}
	}
	steps, more, err := f.keys.step(f.at)
	f.credit -= steps
	if more || err != nil {
		return err
	}
	f.found = f.keys.sorted(f.at)
	f.at = later(f.at, f.keys.stop)
	f.keys.close()
	f.keys, f.credit, f.positioned = nil, 0, false
	return nil
}

func (f *changeFinder) close() {
	if f.keys != nil {
		f.keys.close()
	}
	if f.events != nil {
		f.r.closeIter(f.events)
	}
}
