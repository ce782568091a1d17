package kv

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/balsa-raft/balsa/internal/store/auth"
)

// Loader builds a Store from a history in revision order, as Revisions.Each and etcd provide it. Add the leases and the
// users first, and then the changes.
//
// The Loader accepts only a history that commands could have produced, and its errors describe the inconsistency. It
// must not be used after an error.
type Loader struct {
	state
	last          position           // of the last change
	missingLeases map[int64]struct{} // leases that versions refer to, but that do not exist
	target        *diskTarget        // nil: the store is built in memory
}

// NewLoader returns a loader of a history whose last compaction was at a revision, or -1 if there was none.
func NewLoader(compacted int64) *Loader {
	l := &Loader{state: newState(), missingLeases: map[int64]struct{}{}}
	l.compacted = compacted
	return l
}

// Lease adds a lease. The keys that are attached to it are added later.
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

// Auth sets the users and roles, and whether authentication is enabled. nil means that the store never had users.
func (l *Loader) Auth(a *auth.State) { l.auth = a }

func (l *Loader) grant(id, ttl int64) {
	l.leases.granted++
	l.leases.add(Lease{ID: id, TTL: ttl, Grant: l.leases.granted})
}

// Add adds a change, and copies the data that it retains. It discards versions that the last compaction has made
// obsolete, so the caller may include or omit them.
func (l *Loader) Add(c *Change) error {
	v := version{
		create: c.Now.CreateRevision, mod: c.Now.ModRevision, sub: c.Sub, number: c.Now.Version, lease: c.Now.Lease,
		value: c.Now.Value,
	}
	if err := l.check(c.Key, &v); err != nil {
		return loadError(c.Key, &v, err)
	}
	if v.lease != 0 && l.leases.byID[v.lease] == nil {
		l.missingLeases[v.lease] = struct{}{}
	}
	l.last, l.current = v.position(), v.mod
	if l.target != nil && l.target.sorter != nil {
		return l.target.sorter.add(c.Key, &v)
	}
	before, err := l.latest(c.Key)
	if err == nil {
		err = checkNext(&before, &v, v.mod <= l.compacted)
	}
	if err != nil {
		return loadError(c.Key, &v, err)
	}
	v.value = bytes.Clone(v.value)
	if l.target != nil {
		return l.target.put(l, c.Key, &before, &v)
	}
	l.add(c.Key, v)
	return nil
}

func loadError(key string, v *version, err error) error {
	return fmt.Errorf("kv: load change %d of revision %d, of %q: %w", v.sub, v.mod, key, err)
}

// latest returns the newest version of a key. If there is none it returns the zero version, which is a tombstone.
func (l *Loader) latest(key string) (version, error) {
	if l.target != nil {
		return l.target.latest(key)
	}
	if c := l.keys.byKey[key]; c != nil {
		return c.latest, nil
	}
	return version{}, nil
}

// add adds a version to the keys in memory.
func (l *Loader) add(key string, v version) {
	c := l.keys.byKey[key]
	if c == nil {
		c = &chain{key: key}
		l.keys.byKey[c.key] = c
		l.bytes += chainBytes + int64(len(c.key))
	}
	if c.latest.mod != 0 && v.mod <= l.compacted {
		l.bytes -= c.latest.bytes()
		c.latest = v
	} else {
		c.push(v)
	}
	l.bytes += v.bytes()
	if v.mod >= l.compacted {
		l.changes.push(change{v.mod, c})
	}
}

// check checks that the version can be the next change.
func (l *Loader) check(key string, v *version) error {
	switch {
	case key == "":
		return ErrEmptyKey
	case v.mod < 2 || v.mod > numberMax || v.sub < 0:
		return errors.New("invalid change")
	case v.tombstone() && (v.create != 0 || v.lease != 0 || len(v.value) > 0):
		return errors.New("a delete must have only a revision")
	case !l.last.before(v.position()):
		return fmt.Errorf("it comes after change %d of revision %d", l.last.sub, l.last.mod)
	case v.mod > l.compacted && v.position() != l.last.next() &&
		v.position() != position{mod: max(l.current, l.compacted) + 1}:
		return fmt.Errorf("the changes between it and change %d of revision %d are missing", l.last.sub, l.last.mod)
	}
	return nil
}

// checkNext checks that v can follow before, which is a tombstone if there is no previous version. If gaps is true, a
// compaction may have removed versions since the key was created.
func checkNext(before, v *version, gaps bool) error {
	possible := v.number >= 1 && v.number <= numberMax && v.create >= 2 && v.create <= v.mod &&
		(v.number > 1 || v.create == v.mod)
	number, create := before.number+1, before.create
	if before.tombstone() {
		create = v.mod
	}
	switch {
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

// Abort releases a loader without building a store. Until then its disk, if it has one, cannot be closed.
func (l *Loader) Abort() {
	if l.target != nil {
		_ = l.target.reader.close() // the load is abandoned, so an error does not matter
		if l.target.sorter != nil {
			l.target.sorter.Close()
		}
	}
}

// Store returns the store. Its revision is that of the last change or of the last compaction, whichever is higher.
//
// If a key refers to a missing lease, the lease is recreated with a TTL of one minute. So the history matches the
// source, and the key expires as its owner intended. etcd keeps such a key, and its lock, forever.
func (l *Loader) Store() (*Store, error) {
	if l.compacted < -1 || l.compacted > numberMax {
		return nil, fmt.Errorf("kv: load: invalid compaction revision %d", l.compacted)
	}
	l.current = max(l.current, l.compacted)
	if l.target != nil {
		return l.target.store(l)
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
	l.leases.granted += uint64(len(l.missingLeases))
	return newStore(l.state), nil
}

// orphanTTL is the TTL, in seconds, of a missing lease that is recreated because a key refers to it.
const orphanTTL = 60

// attach attaches the key to its lease, and recreates the lease if it is missing.
func (l *Loader) attach(c *chain) {
	id := c.latest.lease
	if id == 0 {
		return
	}
	if l.leases.byID[id] == nil {
		delete(l.missingLeases, id)
		l.grant(id, orphanTTL)
	}
	l.leases.byID[id].keys.Load(c.key, c)
}
