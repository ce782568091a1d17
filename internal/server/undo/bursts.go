package undo

import (
	"cmp"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/balsa-raft/balsa/internal/server/etcdapi/revtime"
)

const (
	// DeletesMax is how many bursts are listed. Beyond it the oldest are dropped, except for the largest.
	DeletesMax = 20
	// A burst ends after this pause or, if times are unknown, after this many revisions without a delete.
	burstPause, burstRevisions = 10 * time.Second, 100
	// terminatingMax bounds the tracked terminating objects. For any others, the deletion is dated from the delete
	// itself.
	terminatingMax = 1 << 20
)

// Deletion is a burst of deletes, all of whose keys existed at one revision. kube-apiserver deletes one key at a time.
type Deletion struct {
	Revision     int64     `json:"revision"` // of the first delete
	LastRevision int64     `json:"last_revision"`
	UndoRevision int64     `json:"undo_revision"` // before the first delete, or before Kubernetes started the deletion
	Time         time.Time `json:"time,omitzero"`
	Keys         int64     `json:"keys"`
	FirstKey     []byte    `json:"first_key"`
	Namespace    string    `json:"namespace,omitempty"` // set if the burst deletes a Kubernetes namespace

	written int64 // the lowest revision that has all of its keys
	started int64 // the revision at which the last of its deletes started
}

// Deletions lists the bursts in the cluster's history, oldest first.
type Deletions struct {
	Compacted int64      `json:"compact_revision"`
	Omitted   int64      `json:"omitted"`
	Deletes   []Deletion `json:"deletes"`

	kubernetes  bool
	times       []revtime.Samples
	pending     Deletion         // the deletes of the current revision
	terminating map[string]int64 // the revision at which a key got its deletionTimestamp
	namespaces  map[string]int64 // the same for namespaces, by name
}

// add processes the next event. Call flush after the last one.
func (d *Deletions) add(e *mvccpb.Event) {
	key, revision := e.Kv.GetKey(), e.Kv.GetModRevision()
	if revision != d.pending.Revision {
		d.flush()
	}
	namespace, isNamespace := namespaceOf(key)
	started, known := d.terminating[string(key)]
	if e.Type == mvccpb.PUT {
		if !known && len(d.terminating) < terminatingMax && isTerminating(e.Kv.Value) {
			if d.terminating[string(key)] = revision; isNamespace {
				d.namespaces[namespace] = revision
			}
		}
		return
	}
	delete(d.terminating, string(key))
	p := &d.pending
	if p.Keys++; p.Keys == 1 {
		p.Revision, p.LastRevision, p.FirstKey, p.started = revision, revision, key, cmp.Or(started, revision)
		if since, ok := d.namespaces[namespace]; ok {
			p.Namespace, p.started = namespace, since
		}
	} else {
		p.Namespace, p.started = "", revision
	}
	if isNamespace {
		delete(d.namespaces, namespace)
	}
	// Controllers update an object until it is deleted, and do so again after the undo.
	if p.written = max(p.written, e.PrevKv.GetCreateRevision()); !d.kubernetes {
		p.written = max(p.written, e.PrevKv.GetModRevision())
	}
}

// flush adds the pending revision to the first burst that it fits, or starts one.
func (d *Deletions) flush() {
	p := d.pending
	if d.pending = (Deletion{}); p.Keys == 0 {
		return
	}
	p.UndoRevision, p.Time = p.started-1, d.timeOf(p.Revision)
	//mutant:false undo-suggests-one-delete
	if i := slices.IndexFunc(d.Deletes, func(b Deletion) bool { return d.fits(p, b) }); i >= 0 {
		b := &d.Deletes[i]
		b.Keys, b.LastRevision, b.UndoRevision = b.Keys+p.Keys, p.Revision, min(b.UndoRevision, p.UndoRevision)
		b.written, b.started = max(b.written, p.written), max(b.started, p.started)
		return
	}
	if len(d.Deletes) == DeletesMax {
		// Routine deletes and lease expiry would otherwise push the accident off the list.
		largest, drop := d.Largest().Revision, -1
		for i, o := range d.Deletes {
			if o.Revision != largest && (drop < 0 || o.LastRevision < d.Deletes[drop].LastRevision) {
				drop = i
			}
		}
		d.Deletes = slices.Delete(d.Deletes, drop, drop+1)
		d.Omitted++
	}
	d.Deletes = append(d.Deletes, p)
}

// fits reports whether p is close to a burst, and one undo restores both.
func (d *Deletions) fits(p, burst Deletion) bool {
	if p.Namespace != "" || burst.Namespace != "" {
		return p.Namespace == burst.Namespace && p.UndoRevision == burst.UndoRevision
	}
	if max(p.written, burst.written) > min(p.UndoRevision, burst.UndoRevision) {
		return false
	}
	last, next := d.timeOf(burst.started), d.timeOf(p.started)
	if last.IsZero() || next.IsZero() {
		return p.started-burst.started <= burstRevisions
	}
	return next.Sub(last) <= max(burstPause, time.Since(last)/50) // old samples are 1% of their age apart
}

// timeOf returns the earliest time at which a member saw a revision, or zero.
func (d *Deletions) timeOf(revision int64) (first time.Time) {
	for _, samples := range d.times {
		if t := samples.TimeOf(revision); !t.IsZero() && (first.IsZero() || t.Before(first)) {
			first = t
		}
	}
	return first
}

// Largest returns the burst with the most keys. There must be one.
func (d *Deletions) Largest() Deletion {
	return slices.MaxFunc(d.Deletes, func(a, b Deletion) int {
		return cmp.Or(cmp.Compare(a.Keys, b.Keys), cmp.Compare(a.Revision, b.Revision))
	})
}
