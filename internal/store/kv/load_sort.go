package kv

import (
	"cmp"
	"encoding/binary"

	"github.com/balsa-raft/balsa/internal/store/extsort"
)

// historySorter sorts a history by key for a bulk load. That saves a disk read for each version's predecessor.
type historySorter struct {
	*extsort.Sorter
	buf []byte

	// Merge state:
	key     string
	held    version // the last version of key; the next one decides whether the compaction has removed it
	written version // the last version of key that was kept
}

func (h *historySorter) add(key string, v *version) error {
	h.buf = append(h.buf[:0], key...)
	for _, n := range [...]int64{v.mod, int64(v.sub), v.create, v.number, v.lease} {
		h.buf = binary.AppendVarint(h.buf, n)
	}
	h.buf = append(h.buf, v.value...)
	return h.Add(h.buf[:len(key)], h.buf[len(key):])
}

// load checks the versions of each key, and writes them to the loader's disk.
func (h *historySorter) load(l *Loader) error {
	err := h.Merge(func(key, record []byte) error {
		d := decoder{rest: record}
		v := version{mod: d.varint(), sub: int32(d.varint()), create: d.varint(), number: d.varint(), lease: d.varint()}
		same := string(key) == h.key
		if !same || v.mod > l.compacted {
			if err := h.write(l); err != nil {
				return err
			}
		}
		if !same {
			h.key, h.held, h.written = string(key), version{}, version{}
		}
		if err := cmp.Or(d.err, checkNext(&h.held, &v, v.mod <= l.compacted)); err != nil {
			return loadError(h.key, &v, err)
		}
		h.buf = append(h.buf[:0], d.rest...)
		v.value = h.buf
		h.held = v
		return nil
	})
	h.Close()
	if err == nil {
		err = h.write(l)
	}
	if err != nil {
		return err
	}
	return l.target.disk.EndSorted(func(int64, int32) error { return nil }) // Loader.Add has checked the order
}

// write writes the held version, unless it is a tombstone older than the compaction.
func (h *historySorter) write(l *Loader) error {
	v := &h.held
	if v.mod == 0 || v.tombstone() && v.mod < l.compacted {
		return nil
	}
	change := l.count(h.key, &h.written, v)
	h.written = *v
	return l.target.add(change)
}
