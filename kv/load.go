package kv

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/balsa-raft/balsa/auth"
)

// Loader makes a Store from a history that comes in the order in which it was made. Revisions.Each and etcd have
// it in this order. First come the leases and the users, then the changes.
//
// The Loader accepts only what commands could have made. Its errors say what is impossible. After an error it is
// of no use.
type Loader struct {
	state
	last  moment             // when the last change was made
	ended map[int64]struct{} // leases that versions name and that do not exist
	onto  *ontoDisk          // nil: the store is made in memory
}

// NewLoader returns a loader of a history whose last compaction was at a revision, or -1 if there was none.
func NewLoader(compacted int64) *Loader {
	l := &Loader{state: newState(), ended: map[int64]struct{}{}}
	l.compacted = compacted
	return l
}

// Lease adds a lease. Its keys come later, and name it.
func (l *Loader) Lease(id, ttl int64) error {
	r := LeaseGrantRequest{ID: id, TTL: ttl}
	if err := r.Check(); err != nil {
		return fmt.Errorf("kv: load lease %016x of %d seconds: %w", uint64(id), ttl, err)
	}
	if l.leases.byID[id] != nil {
		return fmt.Errorf("kv: load lease %016x: %w", uint64(id), ErrLeaseExists)
	}
	l.grant(id, ttl)
	return nil
}

// Auth sets the users and their rights, and whether authentication is on. nil stands for a store that never had users.
func (l *Loader) Auth(a *auth.State) { l.auth = a }

func (l *Loader) grant(id, ttl int64) {
	l.leases.granted++
	l.leases.add(Lease{ID: id, TTL: ttl, Grant: l.leases.granted})
}

// Add adds a change, and copies what it keeps of it. It keeps no versions that the last compaction has made
// superfluous, so the caller may leave them out or not.
func (l *Loader) Add(c *Change) error {
	v := version{
		create: c.Now.CreateRevision, mod: c.Now.ModRevision, sub: c.Sub, number: c.Now.Version, lease: c.Now.Lease,
	}
	if err := l.check(c.Key, &v); err != nil {
		return loadError(c.Key, &v, err)
	}
	if v.lease != 0 && l.leases.byID[v.lease] == nil {
		l.ended[v.lease] = struct{}{}
	}
	l.last, l.current = v.moment(), v.mod
	if l.onto != nil && l.onto.sorter != nil {
		return l.onto.sorter.add(c.Key, &v, c.Now.Value)
	}
	before, err := l.latest(c.Key)
	if err == nil {
		err = checkNext(&before, &v, v.mod <= l.compacted)
	}
	if err != nil {
		return loadError(c.Key, &v, err)
	}
	v.value = bytes.Clone(c.Now.Value)
	if l.onto != nil {
		return l.onto.put(l, c.Key, &before, &v)
	}
	l.add(c.Key, v)
	return nil
}

func loadError(key string, v *version, err error) error {
	return fmt.Errorf("kv: load change %d of revision %d, of %q: %w", v.sub, v.mod, key, err)
}

// latest returns the newest version of a key, or none, which is a tombstone.
func (l *Loader) latest(key string) (version, error) {
	if l.onto != nil {
		return l.onto.latest(key)
	}
	if c := l.keys.byKey[key]; c != nil {
		return c.latest, nil
	}
	return version{}, nil
}

// add adds a version to the keys in memory.
func (l *Loader) add(key string, v version) {
	at := l.keys.byKey[key]
	if at == nil {
		at = &chain{key: key}
		l.keys.byKey[at.key] = at
		l.bytes += chainBytes + int64(len(at.key))
	}
	if at.latest.mod != 0 && v.mod <= l.compacted {
		l.bytes -= at.latest.bytes()
		at.latest = v
	} else {
		at.push(v)
	}
	l.bytes += v.bytes()
	if v.mod >= l.compacted {
		l.changes.push(change{v.mod, at})
	}
}

// check checks that the version can be the next change.
func (l *Loader) check(key string, v *version) error {
	switch {
	case key == "":
		return ErrEmptyKey
	case v.mod < 2 || v.mod > numberMax || v.sub < 0:
		return errors.New("invalid change")
	case !l.last.before(v.moment()):
		return fmt.Errorf("it comes after change %d of revision %d", l.last.sub, l.last.mod)
	case v.mod > l.compacted && v.moment() != l.last.next() &&
		v.moment() != moment{mod: max(l.current, l.compacted) + 1}:
		return fmt.Errorf("the changes between it and change %d of revision %d are missing", l.last.sub, l.last.mod)
	}
	return nil
}

// checkNext checks that the version can follow the one before, which is a tombstone if there is none. With gaps, a
// compaction may have removed versions since the key was created.
func checkNext(before, v *version, gaps bool) error {
	possible := v.number >= 1 && v.number <= numberMax && v.create >= 2 && v.create <= v.mod &&
		(v.number > 1 || v.create == v.mod)
	number, create := before.number+1, before.create
	if before.tombstone() {
		create = v.mod
	}
	switch {
	case v.tombstone() && (v.create != 0 || v.lease != 0 || len(v.value) > 0):
		return errors.New("a delete must have only a revision")
	case !v.tombstone() && !possible:
		return fmt.Errorf("version %d cannot be created at revision %d", v.number, v.create)
	case gaps:
		return nil
	case v.tombstone() && before.tombstone():
		return errors.New("it deletes a key that does not exist")
	case !v.tombstone() && (v.number != number || v.create != create):
		return fmt.Errorf("got version %d, created at revision %d; expected version %d, created at %d",
			v.number, v.create, number, create)
	}
	return nil
}

// Abort ends a loader that makes no store. Until then its disk, if it has one, cannot be closed.
func (l *Loader) Abort() {
	if l.onto != nil {
		_ = l.onto.reader.end() // nothing that was read is of any use
		if l.onto.sorter != nil {
			l.onto.sorter.Close()
		}
	}
}

// Store returns the store. Its revision is that of the last change or of the last compaction, whichever is higher.
//
// If the lease of a key is missing, the store gets that lease back, with a time to live of one minute. So the history
// is that of the source, and the key expires as its owner meant it to. etcd keeps such a key, and its lock, for ever.
func (l *Loader) Store() (*Store, error) {
	if l.compacted < -1 || l.compacted > numberMax {
		return nil, fmt.Errorf("kv: load: invalid compaction revision %d", l.compacted)
	}
	l.current = max(l.current, l.compacted)
	if l.onto != nil {
		return l.onto.store(l)
	}
	for _, key := range slices.Sorted(maps.Keys(l.keys.byKey)) {
		c := l.keys.byKey[key]
		if v := &c.latest; v.tombstone() && v.mod < l.compacted {
			l.bytes -= v.bytes() + chainBytes + int64(len(key))
			delete(l.keys.byKey, key)
			continue
		}
		l.keys.load(c)
		l.attach(c)
	}
	l.leases.granted += uint64(len(l.ended))
	return newStore(l.state), nil
}

// orphanTTL is the time to live, in seconds, of a lease that a key names and that the history lacks.
const orphanTTL = 60

// attach puts the key under its lease.
func (l *Loader) attach(c *chain) {
	id := c.latest.lease
	if id == 0 {
		return
	}
	if l.leases.byID[id] == nil {
		delete(l.ended, id)
		l.grant(id, orphanTTL)
	}
	l.leases.byID[id].keys.Load(c.key, c)
}
