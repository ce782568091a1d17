package disk

import (
	"bytes"
	"cmp"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestManyVersions: a key's versions come oldest first, even if they exceed the buffer in number or size.
func TestManyVersions(t *testing.T) {
	p := newModelTest(t, 1)
	put := func(key string, value []byte) {
		p.m.Current++
		c := kv.DiskChange{Key: key, Now: kv.Stored{Length: len(value), Version: kv.Version{
			Value: value, CreateRevision: p.m.Current, ModRevision: p.m.Current, Version: 1,
		}}}
		if before := p.m.find(key, p.m.Current); before != nil {
			c.Before = before.Stored
		}
		p.must(p.d.Commit(&kv.DiskBatch{Changes: []kv.DiskChange{c}, State: p.m.DiskState}))
		p.m.all = append(p.m.all, modelVersion{key, c.Now})
	}
	for range 3 * bufferedMax {
		put("many", []byte("x"))
	}
	for i := range 10 {
		put("large", bytes.Repeat([]byte{byte(i)}, bufferedBytesMax/2))
	}
	put("small", nil)
	d, err := p.d.Read()
	p.must(err)
	var changes []modelVersion // more bytes than are read at once
	p.must(d.Changes(0, p.m.Current, true, collect(&changes, 1<<30)))
	p.same(changes, p.m.all, "changes")
	slices.SortStableFunc(p.m.all, func(a, b modelVersion) int { return cmp.Compare(a.key, b.key) })
	for _, at := range []struct {
		from string
		mod  int64
	}{
		{"", 0}, {"many", 0}, {"many", 1}, {"many", 2}, {"many", 100}, {"many", 3*bufferedMax - 3},
		{"many", 3*bufferedMax + 2}, {"large", 3*bufferedMax + 3}, {"large", 3*bufferedMax + 5},
	} {
		var got, want []modelVersion
		p.must(d.Versions(0, at.from, at.mod, 0, true, collect(&got, 1<<30)))
		for _, v := range p.m.all {
			if v.key > at.from || v.key == at.from && v.ModRevision >= at.mod {
				want = append(want, v)
			}
		}
		if len(got) != len(want) {
			t.Errorf("from %v on there are %d versions, want %d", at, len(got), len(want))
			continue
		}
		p.same(got, want, "versions from %v on", at)
	}
	p.must(d.Close())
	p.must(p.d.Close())
}
