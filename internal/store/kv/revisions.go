package kv

import (
	"cmp"
	"context"
	"slices"
	"sort"

	"github.com/balsa-raft/balsa/internal/store/auth"
)

// Change is a version of a key with its position in the history: revision Now.ModRevision, and sub-revision Sub, from
// 0. A delete has only a ModRevision. The value belongs to the store and must not be changed.
type Change struct {
	Key string
	Sub int32
	Now Version
}

// Revisions is the store's whole history at the time of Store.Revisions. It has the contents of a snapshot, in revision
// order. Until Close, compactions do not free its versions. Only one goroutine at a time may use it.
type Revisions struct {
	Current, Compacted int64 // as Store.Revision returns them
	// Auth has the users and roles. It is nil if there has never been an auth command.
	Auth *auth.State

	ctx     context.Context
	view    view
	leases  leaseTable
	changes changeLog // as it was when Store.Revisions was called
	batch   []Change  // the slice that is being visited

	newIDs map[int64]int64 // see RenameEndedLeases
}

// Revisions pins the current state. It is fast regardless of the state's size. The caller must close the result.
func (s *Store) Revisions() *Revisions {
	r := &Revisions{ctx: context.Background()}
	r.view = s.beginExclusive(func() {
		r.leases = s.visibleLeases().copy()
		r.changes = s.changes
		r.Auth = s.visibleAuth.Load()
	})
	s.mu.RUnlock()
	r.Current, r.Compacted = r.view.current, r.view.compacted
	return r
}

// Close unpins the history. A second call does nothing.
func (r *Revisions) Close() { r.view.unpin() }

// SetContext makes Each and EachSize fail with the context's error once it is done. Failing in visit is not as prompt,
// because a large store sorts for seconds between two calls.
func (r *Revisions) SetContext(ctx context.Context) { r.ctx = ctx }

// Leases returns the leases, in the order in which they were granted.
func (r *Revisions) Leases() []Lease {
	all := make([]Lease, 0, r.leases.byGrant.Len())
	r.leases.byGrant.Scan(func(_ uint64, l *lease) bool {
		lease := l.Lease
		lease.ID = cmp.Or(r.newIDs[l.ID], l.ID)
		all = append(all, lease)
		return true
	})
	return all
}

// Each calls visit with all versions that survive the last compaction, including tombstones, in revision order. It
// stops when visit fails, and returns that error. The Change is valid only until visit returns. The store's lock is not
// held meanwhile. For an in-memory store, Each allocates 24 bytes per key that existed at the last compaction.
// An on-disk store allocates up to two sort buffers, whose size follows that of its block cache.
func (r *Revisions) Each(visit func(*Change) error) error { return r.each(true, visit) }

// EachSize is a faster Each for a caller that needs only the length of each value. Its bytes are unspecified.
func (r *Revisions) EachSize(visit func(*Change) error) error { return r.each(false, visit) }

func (r *Revisions) each(values bool, visit func(*Change) error) error {
	if plain := visit; len(r.newIDs) > 0 {
		var renamed Change
		visit = func(c *Change) error {
			renamed = *c
			renamed.Now.Lease = cmp.Or(r.newIDs[c.Now.Lease], c.Now.Lease)
			return plain(&renamed)
		}
	}
	if r.view.disk != nil {
		r.view.s.mu.RLock()
		defer r.view.s.mu.RUnlock()
		ctx, cancel := context.WithCancel(r.ctx) // or each step of the scan would walk a chain of parents
		defer cancel()
		scan := historyScan{ctx: ctx, view: &r.view, revision: r.view.current, values: values}
		return scan.each(visit)
	}
	r.batch = make([]Change, 0, versionsPerSlice)
	if err := r.eachOld(visit); err != nil {
		return err
	}
	return r.eachNew(visit)
}

// oldVersion locates a version at or before the last compaction. Each key has at most one.
type oldVersion struct {
	position
	chain *chain
}

// eachOld visits the versions up to the last compaction. The change log no longer has them, so they have to be
// sorted.
func (r *Revisions) eachOld(visit func(*Change) error) error {
	v := &r.view
	if v.compacted < 0 {
		return nil
	}
	var all []oldVersion
	v.s.mu.RLock()
	v.chains("", func(c *chain) bool {
		if ver := c.newest(v.compacted); ver != nil && (!ver.tombstone() || ver.mod == v.compacted) {
			all = append(all, oldVersion{ver.position(), c})
		}
		return true
	})
	v.s.mu.RUnlock()
	slices.SortFunc(all, func(a, b oldVersion) int {
		return cmp.Or(cmp.Compare(a.mod, b.mod), cmp.Compare(a.sub, b.sub))
	})
	for part := range slices.Chunk(all, versionsPerSlice) {
		v.s.mu.RLock()
		for _, o := range part {
			r.add(o.chain.key, o.chain.newest(v.compacted))
		}
		v.s.mu.RUnlock()
		if err := r.visit(visit); err != nil {
			return err
		}
	}
	return nil
}

// eachNew visits the versions since the last compaction, which the change log has in their order.
func (r *Revisions) eachNew(visit func(*Change) error) error {
	v, log := &r.view, &r.changes
	// Changes up to the compaction may be trimmed meanwhile, so their revisions must be read with the lock.
	v.s.mu.RLock()
	i := sort.Search(log.len, func(i int) bool { return log.at(i).revision > v.compacted })
	v.s.mu.RUnlock()
	for at := (position{}); i < log.len; {
		v.s.mu.RLock()
		for ; i < log.len && len(r.batch) < versionsPerSlice; i++ {
			c := log.at(i)
			if at = at.next(); c.revision != at.mod {
				at = position{mod: c.revision}
			}
			r.add(c.chain.key, c.chain.versionAt(at))
		}
		v.s.mu.RUnlock()
		if err := r.visit(visit); err != nil {
			return err
		}
	}
	return nil
}

func (r *Revisions) add(key string, v *version) {
	r.batch = append(r.batch, Change{Key: key, Sub: v.sub, Now: v.toVersion()})
}

func (r *Revisions) visit(visit func(*Change) error) error {
	for i := range r.batch {
		if err := visit(&r.batch[i]); err != nil {
			return err
		}
	}
	r.batch = r.batch[:0]
	return r.ctx.Err()
}
