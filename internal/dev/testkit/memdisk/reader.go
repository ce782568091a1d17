package memdisk

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	"github.com/balsa-raft/balsa/internal/store/keyorder"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Read implements kv.Disk.
func (d *Disk) Read() (kv.DiskReader, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return &reader{state: d.now, sortBytes: d.sortBytes}, nil
}

// reader implements kv.DiskReader.
type reader struct {
	*state
	sortBytes int
	locate    func() // sets the value of the version that Walk is visiting
}

func (r *reader) Close() error { return nil }

// scratchCopy returns a copy that the next call may overwrite, to catch callers that retain it.
func scratchCopy(v *version, value bool) ([]byte, *kv.Stored) {
	s := v.Stored
	if s.Value = bytes.Clone(s.Value); !value {
		s.Value = nil
	}
	return []byte(v.key), &s
}

func scribble(key []byte, s *kv.Stored) {
	for i := range key {
		key[i] = '?'
	}
	for i := range s.Value {
		s.Value[i] = '?'
	}
}

func (r *reader) each(all iter.Seq[*version], value bool, visit func([]byte, *kv.Stored) bool) error {
	for v := range all {
		key, s := scratchCopy(v, value)
		more := visit(key, s)
		if scribble(key, s); !more {
			break
		}
	}
	return nil
}

func (r *reader) Find(key string, revision int64, value bool) (kv.Stored, bool, error) {
	found := r.newest(key, revision)
	if found == nil {
		return kv.Stored{}, false, nil
	}
	_, s := scratchCopy(found, value)
	return *s, true, nil
}

func (r *reader) Scan(from, end string, revision int64, value bool, visit func([]byte, *kv.Stored) bool) error {
	return r.each(r.existing(from, end, revision), value, visit)
}

func (r *reader) Count(from, end string, revision int64) (int64, error) {
	return int64(len(slices.Collect(r.existing(from, end, revision)))), nil
}

func (r *reader) Walk(floor int64, visit func([]byte, *kv.Stored) bool) error {
	all := slices.Collect(r.since(floor, new(version)))
	slices.Reverse(all)
	slices.SortStableFunc(all, func(a, b *version) int { return cmp.Compare(a.key, b.key) })
	return r.each(slices.Values(all), false, func(key []byte, s *kv.Stored) bool {
		value := all[0].Value
		all = all[1:]
		r.locate = func() { s.Value = bytes.Clone(value) }
		return visit(key, s)
	})
}

func (r *reader) Locate() (keyorder.Handle, error) {
	r.locate()
	return keyorder.Handle{}, nil
}

func (*reader) Fetch(keyorder.Handle, int) ([]byte, error) { panic("Locate returns no handles") }

func (*reader) NewFetcher() kv.ValueFetcher { panic("Locate returns no handles") }

func (r *reader) SortBytes() int { return r.sortBytes }

func (r *reader) Events(key, end string, from, to, compacted int64, previous func(string) bool,
	visit func(string, *kv.Stored, *kv.Stored) bool) error {
	return r.Changes(from, to, true, func(k []byte, now *kv.Stored) bool {
		changed, before := string(k), kv.Stored{}
		if changed < key || end != "" && changed >= end {
			return true
		}
		if now.Version.Version != 1 && now.ModRevision != compacted {
			before, _, _ = r.Find(changed, now.ModRevision-1, previous(changed))
		}
		return visit(changed, now, &before)
	})
}

func (r *reader) Versions(
	floor int64, from string, mod int64, sub int32, value bool, visit func([]byte, *kv.Stored) bool,
) error {
	return r.each(r.since(floor, versionAt(from, position{mod, sub})), value, visit)
}

func (r *reader) Changes(from, to int64, value bool, visit func([]byte, *kv.Stored) bool) error {
	return r.each(r.changes(from, to), value, visit)
}

func (r *reader) Leased(lease int64, from string, visit func([]byte) bool) error {
	for v := range r.existing(from, "", 1<<62) {
		if v.Lease != lease {
			continue
		}
		key, s := scratchCopy(v, false)
		more := visit(key)
		if scribble(key, s); !more {
			break
		}
	}
	return nil
}
