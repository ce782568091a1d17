package kv

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
)

// diskTarget writes a Loader's history to a disk in revision order. It writes obsolete versions too, and trims them at
// the end.
type diskTarget struct {
	diskLoader
	cacheBytes  int64
	newest      map[string]version // of recently changed keys, including all since the last commit
	newestBytes int                // approximate size of newest
	reader      cachedReader       // reads the committed versions
	sorter      *historySorter     // for a bulk load, instead of newest and reader
}

// latest returns the newest version of a key, without its value.
func (o *diskTarget) latest(key string) (v version, err error) {
	if v, ok := o.newest[key]; ok {
		return v, nil
	}
	err = o.reader.read(o.disk, 0, func(r DiskReader) error {
		found, ok, err := r.Find(key, math.MaxInt64, false)
		if ok && err == nil {
			v = versionOf(&found, false)
		}
		return err
	})
	return v, err
}

// count adds a version to the store's size and number of keys.
func (l *Loader) count(key string, before, v *version) DiskChange {
	change := (&keyChange{key, *v, *before}).toDiskChange()
	l.bytes += change.Now.Bytes(len(key))
	l.keyCount += presence(v) - presence(before)
	return change
}

// put writes the next version of a key.
func (o *diskTarget) put(l *Loader, key string, before, v *version) error {
	change := l.count(key, before, v)
	v.unloaded, v.value = int32(len(v.value)), nil
	if _, ok := o.newest[key]; !ok {
		o.newestBytes += 150 + len(key)
	}
	o.newest[key] = *v
	if err := o.add(change); err != nil || len(o.batch.Changes) > 0 {
		return err
	}
	if int64(o.newestBytes) > o.cacheBytes { // not at every commit, or each change of a hot key would cost a disk read
		clear(o.newest)
		o.newestBytes = 0
	}
	return o.reader.close()
}

// store finishes what Loader.Store started.
func (o *diskTarget) store(l *Loader) (*Store, error) {
	if o.sorter != nil {
		if err := o.sorter.load(l); err != nil {
			return nil, err
		}
	}
	err := errors.Join(o.reader.close(), o.commit(), o.attach(l))
	if err == nil {
		err = o.writeMetadata(&l.state)
	}
	for more := l.compacted > 0; more && err == nil; {
		more, err = o.disk.Trim(l.compacted, loadChangesMax)
	}
	if err != nil {
		return nil, fmt.Errorf("kv: load: %w", err)
	}
	return Open(o.disk, o.cacheBytes)
}

// attach recreates the missing leases that keys are attached to, in the order of these keys.
func (o *diskTarget) attach(l *Loader) error {
	type missing struct {
		key   string
		lease int64
	}
	var all []missing
	err := readFrom(o.disk, func(r DiskReader) error {
		for id := range l.missingLeases {
			err := r.Leased(id, "", func(key []byte) bool {
				all = append(all, missing{string(key), id})
				return false
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	slices.SortFunc(all, func(a, b missing) int {
		return cmp.Or(strings.Compare(a.key, b.key), cmp.Compare(a.lease, b.lease))
	})
	for _, m := range all {
		delete(l.missingLeases, m.lease)
		l.grant(m.lease, orphanTTL)
	}
	l.leases.granted += uint64(len(l.missingLeases))
	return err
}
