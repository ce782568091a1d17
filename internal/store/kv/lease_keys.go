package kv

import (
	"cmp"
	"slices"
)

// markChanged records that a key is attached to or detached from a lease at a revision. 0 means no lease.
func (l *leases) markChanged(id, revision int64) {
	if changed := l.byID[id]; changed != nil {
		changed.changed.Store(revision)
	}
}

// leaseKeys calls visit with the keys attached to a lease at the view's revision, in order, until visit returns false.
// The disk's lease index reflects its newest state, which may include changes that are not visible yet, or part of a
// command.
func (d *backend) leaseKeys(v *view, l *lease, visit func(key string) bool) {
	done := true
	d.read(v, v.current, func(r DiskReader) error {
		if l.changed.Load() <= v.current { // loaded after the reader was opened, so it covers all that the reader sees
			return r.Leased(l.ID, "", func(key []byte) bool { return visit(string(key)) })
		}
		return readFrom(d.disk, func(versions DiskReader) error {
			p := pastLease{newest: r, versions: versions, id: l.ID, revision: v.current}
			if done = p.findChanged(); done && p.err == nil {
				p.merge(visit)
			}
			return p.err
		})
	})
	if !done {
		d.scan(v, "", "", v.current, false, func(key string, ver *version) bool {
			return ver.lease != l.ID || visit(key)
		})
	}
}

// pastLease finds the keys that a lease had at a revision, from the newest index and the changes since.
type pastLease struct {
	newest, versions DiskReader
	id, revision     int64
	changed          []string // keys of the lease that have changed since, in order
	err              error
}

func (p *pastLease) had(key string) bool {
	found, _, err := p.versions.Find(key, p.revision, false)
	p.err = cmp.Or(p.err, err)
	return found.Lease == p.id
}

// findChanged fills p.changed. It reports false if there are too many keys to keep in memory.
func (p *pastLease) findChanged() bool {
	bytes := 0
	err := p.newest.Changes(p.revision+1, numberMax, false, func(key []byte, _ *Stored) bool {
		if key := string(key); p.had(key) {
			p.changed, bytes = append(p.changed, key), bytes+len(key)+32
		}
		return p.err == nil && bytes <= scanBytesMax
	})
	slices.Sort(p.changed)
	p.changed, p.err = slices.Compact(p.changed), cmp.Or(p.err, err)
	return bytes <= scanBytesMax
}

func (p *pastLease) merge(visit func(key string) bool) {
	more := true
	err := p.newest.Leased(p.id, "", func(b []byte) bool {
		key, visited := string(b), false
		for ; more && len(p.changed) > 0 && p.changed[0] <= key; p.changed = p.changed[1:] {
			more, visited = visit(p.changed[0]), p.changed[0] == key
		}
		if more && !visited && p.had(key) {
			more = visit(key)
		}
		return more && p.err == nil
	})
	for p.err = cmp.Or(p.err, err); more && p.err == nil && len(p.changed) > 0; p.changed = p.changed[1:] {
		more = visit(p.changed[0])
	}
}
