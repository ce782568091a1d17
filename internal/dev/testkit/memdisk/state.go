package memdisk

import (
	"iter"
	"math"

	"github.com/tidwall/btree"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// state is the contents of a disk. It is immutable once a Disk has it, so a reader needs no lock.
type state struct {
	kv.DiskState
	byKey      *btree.BTreeG[*version] // sorted by key, and then oldest first
	byPosition *btree.BTreeG[*version] // in revision order
	notes      map[string][]byte
	trimmed    int64
}

type version struct {
	key string
	kv.Stored
}

type position struct {
	mod int64
	sub int32
}

func (m position) before(n position) bool { return m.mod < n.mod || m.mod == n.mod && m.sub < n.sub }

func (v *version) position() position { return position{v.ModRevision, v.Sub} }

func emptyState() *state {
	byPosition := func(a, b *version) bool {
		return a.position().before(b.position()) || a.position() == b.position() && a.key < b.key
	}
	byKey := func(a, b *version) bool { return a.key < b.key || a.key == b.key && byPosition(a, b) }
	options := btree.Options{NoLocks: true}
	return &state{
		DiskState: kv.DiskState{Current: 1, Compacted: -1}, notes: map[string][]byte{},
		byKey: btree.NewBTreeGOptions(byKey, options), byPosition: btree.NewBTreeGOptions(byPosition, options),
	}
}

func (s *state) clone() *state {
	c := *s
	c.byKey, c.byPosition = s.byKey.Copy(), s.byPosition.Copy()
	return &c
}

func (s *state) remove(v *version) {
	s.byKey.Delete(v)
	s.byPosition.Delete(v)
}

func versionAt(key string, m position) *version {
	return &version{key, kv.Stored{Version: kv.Version{ModRevision: m.mod}, Sub: m.sub}}
}

// newest returns the newest version of a key at or before a revision, or nil.
func (s *state) newest(key string, revision int64) (found *version) {
	s.byKey.Descend(versionAt(key, position{revision, math.MaxInt32}), func(v *version) bool {
		if v.key == key {
			found = v
		}
		return false
	})
	return found
}

// changes yields the versions of the revisions [from, to], in revision order.
func (s *state) changes(from, to int64) iter.Seq[*version] {
	return func(yield func(*version) bool) {
		s.byPosition.Ascend(versionAt("", position{mod: from}), func(v *version) bool {
			return v.ModRevision <= to && yield(v)
		})
	}
}

// since yields the versions from start on that were not superseded at or before the floor, in the order of byKey.
func (s *state) since(floor int64, start *version) iter.Seq[*version] {
	return func(yield func(*version) bool) {
		s.byKey.Ascend(start, func(v *version) bool {
			return v.ModRevision <= floor && v != s.newest(v.key, floor) || yield(v)
		})
	}
}

// existing yields the keys in [from, end) that exist at a revision.
func (s *state) existing(from, end string, revision int64) iter.Seq[*version] {
	return func(yield func(*version) bool) {
		var newest *version // of the last key; nil if that is deleted
		more := true
		s.byKey.Ascend(versionAt(from, position{}), func(v *version) bool {
			if newest != nil && newest.key != v.key {
				more, newest = yield(newest), nil
			}
			if !more || end != "" && v.key >= end {
				return false
			}
			if v.ModRevision <= revision {
				if newest = v; v.Version.Version == 0 {
					newest = nil
				}
			}
			return true
		})
		if newest != nil {
			yield(newest)
		}
	}
}
