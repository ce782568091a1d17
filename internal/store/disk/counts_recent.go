package disk

import (
	"iter"
	"sort"
)

// recent logs the latest key creations and deletions, in revision order. It has two halves: when the newer one is full,
// it replaces the older.
//
// With it, the current count or list of a block is turned into that of an earlier revision, without reading the disk.
// The invariant is that it has every creation and deletion after the revision since. If since is 6, and the log is
// "8: b deleted, 9: f created", then revisions 6 and 7 had b and lacked f. For revision 5, the log is of no use.
type recent struct {
	halves   deltaLog
	bytesMax int64 // of a half
	newest   int64 // the last revision that was added
	since    int64 // the log is complete after this revision
}

// deltaLog is the two halves, the newer first. They are append-only, so a copy can be read without the lock.
type deltaLog [2]deltas

// deltas stores the keys in one separate buffer, so that the garbage collector has no pointers to scan.
type deltas struct {
	all  []delta
	keys []byte // concatenated
}

// delta is the creation or deletion of a key.
type delta struct {
	revision int64
	key      int32 // its length
	by       int32 // 1: created, -1: deleted
}

func (c *deltas) bytes() int64 { return int64(len(c.keys)) + 40*int64(len(c.all)) }

// recentBytesMax bounds each half of recent.
const recentBytesMax = 8 << 20

// add logs that a key was created or deleted: by is 1 or -1.
func (r *recent) add(key string, revision, by int64) {
	if revision < r.newest { // a successor is filled in key order, and Undo runs backwards
		r.restart(revision)
		return
	}
	if r.halves[0].bytes() > r.bytesMax {
		//mutant:later disk-deltas-dated-after-the-swap
		if old := r.halves[1].all; len(old) > 0 {
			//mutant:replace old[len(old)-1] old[0] disk-dropped-deltas-count-as-kept
			r.since = old[len(old)-1].revision
		}
		r.halves[0], r.halves[1] = deltas{}, r.halves[0]
	}
	half := &r.halves[0]
	half.all, half.keys = append(half.all, delta{revision, int32(len(key)), int32(by)}), append(half.keys, key...)
	r.newest = revision
}

// restart empties the log, because it is missing a change of the revision.
func (r *recent) restart(revision int64) {
	r.newest = max(r.newest, revision)
	r.halves, r.since = deltaLog{}, r.newest
}

// after returns the part of the log after a revision.
func (r *recent) after(revision int64) deltaLog {
	later := r.halves
	for i, half := range later {
		first := sort.Search(len(half.all), func(at int) bool { return half.all[at].revision > revision })
		later[i].all = half.all[first:]
	}
	return later
}

func (l *deltaLog) len() int64 { return int64(len(l[0].all) + len(l[1].all)) }

// newestFirst iterates over the creations and deletions in a span.
func (l *deltaLog) newestFirst(keys span) iter.Seq2[[]byte, delta] {
	return func(yield func([]byte, delta) bool) {
		for _, half := range l {
			for i := len(half.all) - 1; i >= 0; i-- {
				rest := len(half.keys) - int(half.all[i].key)
				if key := half.keys[rest:]; keys.contains(key) && !yield(key, half.all[i]) {
					return
				}
				half.keys = half.keys[:rest]
			}
		}
	}
}
