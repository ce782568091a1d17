package disk

import (
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// reader is a kv.DiskReader.
type reader struct {
	s        *store
	current  int64            // revision
	complete int64            // the reader sees all changes up to this revision; of current it may see only a part
	it       *pebble.Iterator // over the versions
	others   []*pebble.Iterator
	buf      []byte
	v        kv.Stored       // passed to visit
	uncached *uncachedValues // nil until it is needed
	scratch  []byte          // a value that has to outlast a move of the iterator

	valueBytesMax int // if not zero, the read of a longer value fails with errLongValue
}

// Read implements kv.Disk.
func (s *store) Read() (kv.DiskReader, error) {
	r, err := s.newReader()
	if err != nil {
		return nil, err
	}
	return r, nil
}

func (s *store) newReader() (*reader, error) {
	if err := s.acquire(); err != nil {
		return nil, err
	}
	//mutant:replace s.complete.Load() s.written.Load() disk-batch-in-progress-counts-as-complete
	//mutant:later disk-reader-dated-after-its-iterator
	complete, current := s.complete.Load(), s.written.Load() // first, or the iterator could lack these revisions
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: firstVersion, UpperBound: endOfVersions})
	if err != nil {
		s.release()
		return nil, wrap(err)
	}
	return &reader{s: s, current: current, complete: complete, it: it}, nil
}

// Close implements kv.DiskReader.
func (r *reader) Close() error {
	err := errors.Join(r.uncached.close(), r.s.closeCounted(r.it))
	r.uncached = nil
	for _, it := range r.others {
		err = errors.Join(err, r.s.closeCounted(it))
	}
	r.s.release()
	return wrap(err)
}

// newIter returns another iterator over the same state as the reader.
func (r *reader) newIter(lower, upper []byte) (*pebble.Iterator, error) {
	it, err := r.it.Clone(pebble.CloneOptions{IterOptions: &pebble.IterOptions{LowerBound: lower, UpperBound: upper}})
	if err != nil {
		return nil, wrap(err)
	}
	r.others = append(r.others, it)
	return it, nil
}

// closeIter closes an iterator from newIter before the reader is closed.
func (r *reader) closeIter(it *pebble.Iterator) {
	r.others = slices.DeleteFunc(r.others, func(other *pebble.Iterator) bool { return other == it })
	_ = r.s.closeCounted(it) // the caller has checked it.Error
}

// read reads the version at the iterator's position.
func (r *reader) read(it *pebble.Iterator, value bool) (key []byte, err error) {
	if key, err = parseVersion(it.Key(), &r.v); err != nil || !value {
		return key, err
	}
	return key, r.value(it)
}

// value reads the value of the version that was just parsed.
func (r *reader) value(it *pebble.Iterator) error { return r.fetch(it.LazyValue(), it.Key(), &r.v) }

// fetch reads the value of a version. It is valid until the next call, or until the iterator moves.
func (r *reader) fetch(value pebble.LazyValue, key []byte, v *kv.Stored) (err error) {
	if r.valueBytesMax > 0 && v.Length > r.valueBytesMax {
		return errLongValue
	}
	if v.Length >= uncachedBytesMin && r.s.valuesExceedCache.Load() {
		v.Value, err = r.largeValue(value)
	} else {
		v.Value, _, err = value.Value(nil)
	}
	if err != nil {
		return wrap(err)
	}
	if len(v.Value) != v.Length {
		return errKey(key)
	}
	return nil
}

// Find implements kv.DiskReader.
func (r *reader) Find(key string, revision int64, value bool) (kv.Stored, bool, error) {
	r.buf = appendAt(r.buf[:0], key, revision)
	if !r.it.SeekPrefixGE(r.buf) {
		return kv.Stored{}, false, wrap(r.it.Error())
	}
	found, err := parseVersion(r.it.Key(), &r.v)
	if err != nil || string(found) != key {
		return kv.Stored{}, false, err
	}
	if value {
		err = r.value(r.it)
	}
	return r.v, err == nil, err
}

// Leased implements kv.DiskReader.
func (r *reader) Leased(lease int64, from string, visit func(key []byte) bool) error {
	keys, err := r.newIter(appendLeased(nil, lease, from), endOfLease(lease))
	if err != nil {
		return err
	}
	defer r.closeIter(keys)
	for valid := keys.First(); valid; valid = keys.Next() {
		key, err := parseLeased(keys.Key())
		if err != nil {
			return err
		}
		if !visit(key) {
			return nil
		}
	}
	return wrap(keys.Error())
}
