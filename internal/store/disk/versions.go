package disk

import (
	"bytes"
	"math"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// A key's versions are buffered up to these limits. Most keys have few.
const (
	bufferedMax      = 256
	bufferedBytesMax = 1 << 20
)

// versionBuffer holds versions of one key, the newest first.
type versionBuffer struct {
	key      []byte
	versions []kv.Stored
	values   []byte // concatenated
	floor    int64  // versions that were superseded at or before it are skipped
	complete bool   // it has all requested versions of the key
}

// Versions implements kv.DiskReader. On disk a key's newest version comes first, so its versions are buffered and
// visited in reverse. If there are too many, a second iterator walks them backwards.
func (r *reader) Versions(
	floor int64, from string, mod int64, sub int32, value bool, visit func(key []byte, v *kv.Stored) bool,
) error {
	g := versionBuffer{floor: floor}
	r.buf = appendKey(r.buf[:0], from)
	for valid := r.it.SeekGE(r.buf); valid; {
		var err error
		if valid, err = r.buffer(&g, from, position{mod, sub}, value); err != nil {
			return err
		}
		more := true
		if g.complete {
			more = g.visit(value, visit)
		} else {
			oldest := position{}
			if string(g.key) == from {
				oldest = position{mod, sub}
			}
			more, err = r.walkBack(g.key, oldest, floor, value, visit)
			valid = valid && r.it.NextPrefix()
		}
		if err != nil || !more {
			return err
		}
	}
	return wrap(r.it.Error())
}

// buffer reads the versions of the key at the iterator's position. For key from, it skips versions before oldest. If
// the buffer is complete, the iterator is then at the next key, and valid reports whether there is one.
func (r *reader) buffer(g *versionBuffer, from string, oldest position, value bool) (valid bool, err error) {
	g.versions, g.values, g.complete = g.versions[:0], g.values[:0], true
	for valid = true; valid; valid = r.it.Next() {
		key, err := parseVersion(r.it.Key(), &r.v)
		if err != nil {
			return false, err
		}
		if len(g.versions) == 0 {
			g.key = append(g.key[:0], key...)
		} else if !bytes.Equal(key, g.key) {
			return true, nil
		}
		if string(key) == from && (position{r.v.ModRevision, r.v.Sub}).before(oldest) {
			return r.it.NextPrefix(), nil
		}
		if len(g.versions) == bufferedMax || len(g.versions) > 0 && len(g.values)+r.v.Length > bufferedBytesMax {
			g.complete = false
			return true, nil
		}
		if value {
			if err := r.value(r.it); err != nil {
				return false, err
			}
			g.values = append(g.values, r.v.Value...)
		}
		g.versions = append(g.versions, r.v)
		if r.v.ModRevision <= g.floor {
			return r.it.NextPrefix(), nil
		}
	}
	return false, wrap(r.it.Error())
}

// visit visits the oldest first.
func (g *versionBuffer) visit(value bool, visit func(key []byte, v *kv.Stored) bool) (more bool) {
	end := len(g.values)
	for i := len(g.versions) - 1; i >= 0; i-- {
		v := &g.versions[i]
		if value {
			start := end - v.Length
			v.Value, end = g.values[start:end:end], start
		}
		if !visit(g.key, v) {
			return false
		}
	}
	return true
}

// walkBack visits the versions of a key from position oldest to the newest, except those superseded up to the floor.
func (r *reader) walkBack(
	key []byte, oldest position, floor int64, value bool, visit func(key []byte, v *kv.Stored) bool,
) (more bool, err error) {
	before := position{oldest.mod, oldest.sub - 1}
	if oldest.sub == 0 {
		before = position{max(oldest.mod-1, 0), math.MaxInt32}
	}
	it, err := r.newIter(appendKey(nil, key), appendPosition(nil, key, before))
	if err != nil {
		return false, err
	}
	defer r.closeIter(it)
	valid := floor >= max(oldest.mod, 1) && it.SeekGE(appendAt(nil, key, floor))
	if !valid && it.Error() == nil {
		valid = it.Last()
	}
	for ; valid; valid = it.Prev() {
		found, err := r.read(it, value)
		if err != nil {
			return false, err
		}
		if !visit(found, &r.v) {
			return false, nil
		}
	}
	return true, wrap(it.Error())
}
