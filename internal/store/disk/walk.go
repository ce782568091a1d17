package disk

import (
	"fmt"

	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
	"github.com/balsa-raft/balsa/internal/store/keyorder"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// A sort buffer has 1/sortShare of the size of the block cache, within these bounds.
const sortShare, sortBytesMin, sortBytesMax = 2, 8 << 20, 512 << 20

// SortBytes implements kv.DiskReader.
func (r *reader) SortBytes() int {
	return int(min(max(r.s.dataDir.CacheBytes/sortShare, sortBytesMin), sortBytesMax))
}

// Walk implements kv.DiskReader.
func (r *reader) Walk(floor int64, visit func(key []byte, v *kv.Stored) bool) error {
	for valid := r.it.First(); valid; {
		key, err := parseVersion(r.it.Key(), &r.v)
		if err != nil || !visit(key, &r.v) {
			return err
		}
		if r.v.ModRevision > floor {
			valid = r.it.Next()
		} else {
			valid = r.it.NextPrefix()
		}
	}
	return wrap(r.it.Error())
}

// Locate implements kv.DiskReader.
func (r *reader) Locate() (keyorder.Handle, error) {
	v := r.it.LazyValue()
	if !r.openUncached(v) {
		return keyorder.Handle{}, r.value(r.it)
	}
	return pebblefmt.HandleOf(v), nil
}

// Fetch implements kv.DiskReader.
func (r *reader) Fetch(h keyorder.Handle, length int) ([]byte, error) {
	return r.uncached.fetch(h, length)
}

// NewFetcher implements kv.DiskReader.
func (r *reader) NewFetcher() kv.ValueFetcher { return valueFetcher{r.uncached.sibling()} }

// valueFetcher implements kv.ValueFetcher.
type valueFetcher struct{ u *uncachedValues }

func (f valueFetcher) Fetch(h keyorder.Handle, length int) ([]byte, error) {
	return f.u.fetch(h, length)
}

func (f valueFetcher) Close() error { return wrap(f.u.close()) }

func (u *uncachedValues) fetch(h keyorder.Handle, length int) ([]byte, error) {
	if !u.mayHold(length) {
		return u.copyValue(h, length)
	}
	return u.fetchIntoBuffers(h, length)
}

func (u *uncachedValues) fetchIntoBuffers(h keyorder.Handle, length int) ([]byte, error) {
	value, err := u.fetcher.Fetch(h)
	if err == nil && len(value) != length {
		return nil, &corruptionError{wholeStore, fmt.Sprintf("value %+v has %d bytes, not %d", h, len(value), length)}
	}
	return value, wrap(err)
}
