package kv

import (
	"cmp"
	"context"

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

	ctx    context.Context
	view   view
	leases leaseTable

	newIDs map[int64]int64 // see RenameEndedLeases
}

// Revisions pins the current state. It is fast regardless of the state's size. The caller must close the result.
func (s *Store) Revisions() *Revisions {
	r := &Revisions{ctx: context.Background()}
	r.view = s.beginExclusive(func() {
		r.leases = s.visibleLeases().copy()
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
// held meanwhile. Each allocates up to two sort buffers, whose size follows that of the disk's block cache.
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
	r.view.s.mu.RLock()
	defer r.view.s.mu.RUnlock()
	ctx, cancel := context.WithCancel(r.ctx) // or each step of the scan would walk a chain of parents
	defer cancel()
	scan := historyScan{ctx: ctx, view: &r.view, revision: r.view.current, values: values}
	return scan.each(visit)
}
