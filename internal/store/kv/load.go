package kv

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/extsort"
)

// Loader builds a Store on an empty disk from a history in revision order, as Revisions.Each and etcd provide it. Add
// the leases and the users first, and then the changes. End with Store, or with Abort.
//
// The Loader accepts only a history that commands could have produced. Up to the compaction revision it may have gaps,
// because the source may have freed any obsolete version. After that revision it must be complete:
//   - Each revision has changes, with the sub-revisions 0, 1, 2 and so on.
//   - A put continues its key's version number and create revision, or starts them if the key does not exist.
//   - A delete has no value and no lease, and its key exists.
//
// For example, with a compaction at revision 5, this history is valid:
//
//	revision 3  put a, version 2, created at 2  (revisions 2, 4 and 5 are compacted away)
//	revision 6  put a, version 3, created at 2
//	revision 7  delete a
//
// Without revision 6 it is not. An error describes the inconsistency. After one, only Abort may be called.
type Loader struct {
	state // after the last change; it has no backend

	last position // of the last change; the next one must come after it
	// missingLeases has the leases that versions refer to, but that were not added. Store recreates those that still
	// have keys, and counts the others as revoked.
	missingLeases map[int64]struct{}
	target        *diskTarget // writes the versions, and finds each one's predecessor
}

// NewLoader returns a loader of a history whose last compaction was at a revision, or -1 if there was none. The disk
// must be empty. It is owned by the store that Loader.Store returns, or by the caller after Abort. The loader, and then
// the store, cache up to cacheBytes.
func NewLoader(disk Disk, cacheBytes, compacted int64) *Loader {
	l := &Loader{state: newState(), missingLeases: map[int64]struct{}{}}
	l.compacted = compacted
	l.target = &diskTarget{diskLoader: diskLoader{disk: disk}, cacheBytes: cacheBytes, newest: map[string]version{}}
	if dir := disk.SortDir(); dir != "" {
		runBytes := int(min(max(cacheBytes, 4<<10), 1<<30))
		l.target.isSorted = true
		l.target.sorter = &historySorter{Sorter: extsort.New(dir, runBytes)}
	}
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
	if l.target.sorter != nil {
		return l.target.sorter.add(c.Key, &v)
	}
	before, err := l.target.latest(c.Key)
	if err == nil {
		err = checkNext(&before, &v, v.mod <= l.compacted)
	}
	if err != nil {
		return loadError(c.Key, &v, err)
	}
	v.value = bytes.Clone(v.value)
	return l.target.put(l, c.Key, &before, &v)
}

func loadError(key string, v *version, err error) error {
	return fmt.Errorf("kv: load the version of key %q at %v: %w", key, v.position(), err)
}

// check checks that the version can be the next change.
func (l *Loader) check(key string, v *version) error {
	switch {
	case key == "":
		return ErrEmptyKey
	case v.mod < 2 || v.mod > numberMax || v.sub < 0:
		return errors.New("the revision is out of range, or the sub-revision is negative")
	case v.tombstone() && (v.create != 0 || v.lease != 0 || len(v.value) > 0):
		return errors.New("it is a delete, but has a value, a lease or a create revision")
	case !l.last.before(v.position()):
		return fmt.Errorf("the history is out of order: the previous change was at %v", l.last)
	case v.mod > l.compacted && v.position() != l.last.next() &&
		v.position() != position{mod: max(l.current, l.compacted) + 1}:
		return fmt.Errorf("the history has a gap: the previous change was at %v", l.last)
	}
	return nil
}

// checkNext checks that v can follow before, which is a tombstone if there is no previous version. If gaps is true, a
// compaction may have removed versions since the key was created. Loader.check has rejected a delete with a value.
func checkNext(before, v *version, gaps bool) error {
	possible := v.number >= 1 && v.number <= numberMax && v.create >= 2 && v.create <= v.mod &&
		(v.number > 1 || v.create == v.mod)
	number, create := before.number+1, before.create
	if before.tombstone() {
		create = v.mod
	}
	switch {
	case !v.tombstone() && !possible:
		return fmt.Errorf("its version number %d and create revision %d are impossible at that revision",
			v.number, v.create)
	case gaps:
		return nil
	case v.tombstone() && before.tombstone():
		return errors.New("it deletes a key that does not exist")
	case !v.tombstone() && (v.number != number || v.create != create):
		return fmt.Errorf("it has version number %d and create revision %d, but the key's history requires %d and %d",
			v.number, v.create, number, create)
	}
	return nil
}

// Abort releases a loader without building a store. Until then its disk cannot be closed.
func (l *Loader) Abort() {
	_ = l.target.reader.close() // the load is abandoned, so an error does not matter
	if l.target.sorter != nil {
		l.target.sorter.Close()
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
	return l.target.store(l)
}

// orphanTTL is the TTL, in seconds, of a missing lease that is recreated because a key refers to it.
const orphanTTL = 60
