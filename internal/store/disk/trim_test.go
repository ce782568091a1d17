package disk

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestTrimInSteps: a revision with many changes is trimmed in the expected number of steps.
func TestTrimInSteps(t *testing.T) {
	p := newModelTest(t, 1)
	for range 3 {
		p.m.Current++
		b := &kv.DiskBatch{}
		for sub := range int32(100) {
			b.Changes = append(b.Changes, p.change(fmt.Sprint(sub), p.m.Current, sub))
		}
		b.State = p.m.DiskState
		p.must(p.d.Commit(b))
	}
	for floor := int64(2); floor <= p.m.Current; floor++ {
		steps := 1
		for more := true; more; steps++ {
			var err error
			more, err = p.d.Trim(floor, 10)
			p.must(err)
			if steps > 25 {
				t.Fatalf("the trim up to %d does not finish", floor)
			}
		}
		p.m.trim(floor)
		p.floor = floor
		r, err := p.d.Read()
		p.must(err)
		p.checkHistory(r)
		p.must(r.Close())
	}
	p.must(p.d.Close())
}

// TestTrimDeletes: a version is deleted by the exact bytes of its key. An event without numbers yields a key that
// compares equal to it.
func TestTrimDeletes(t *testing.T) {
	deleted := func(event []byte, floor int64) (key []byte, trimmed int64) {
		t.Helper()
		trim := trimmer{floor: floor}
		if err := trim.change(position{mod: floor}, event); err != nil {
			t.Fatal(err)
		}
		if len(trim.queue.keys) == 0 {
			t.Fatalf("the event %x deletes nothing", event)
		}
		return trim.queue.keys[0], trim.bytes
	}
	for _, v := range sampleVersions() {
		want := appendVersion(nil, "key", &v)
		key, trimmed := deleted(appendChange(nil, &kv.DiskChange{Key: "key", Before: v}), v.ModRevision)
		if !bytes.Equal(key, want) || trimmed != v.Bytes(3) {
			t.Errorf("%+v is deleted as %x, of %d bytes; want %x, of %d", v, key, trimmed, want, v.Bytes(3))
		}
	}
	v := kv.Stored{Version: kv.Version{CreateRevision: 2, ModRevision: 3, Version: 2, Lease: 7}, Sub: 1, Length: 5}
	key, trimmed := deleted([]byte("\x06"+"\x00\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x01"+"\x05key"), 4)
	if compare(key, appendVersion(nil, "key", &v)) != 0 || trimmed != v.Bytes(3) {
		t.Errorf("without its numbers %+v is deleted as %x, of %d bytes", v, key, trimmed)
	}
}

// TestTrimInBulk: deletes are queued until they fill a bulk batch, which is smaller while the store grows. A small
// remainder is deleted a few at a time.
func TestTrimInBulk(t *testing.T) {
	t.Run("growing", func(t *testing.T) { trimInBulk(t, 4000, 1<<16, 3) })
	t.Run("idle", func(t *testing.T) { trimInBulk(t, 4000, 0, 1) })
	t.Run("memory bound", func(t *testing.T) { trimInBulk(t, 9000, 0, 2) })
}

func trimInBulk(t *testing.T, keys int, growthPerStep int64, want int) {
	const memtable = 1 << 20
	d, err := Open(Options{Dir: t.TempDir() + "/d", MemtableBytes: memtable})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	s := &speed{t: t, d: d, state: d.State(), newest: make([]kv.Stored, keys), r: rand.New(rand.NewPCG(1, 2))}
	for range 2 {
		if _, err := s.put(s.r.Perm(keys), false); err != nil {
			t.Fatal(err)
		}
	}
	each, bulks := s.newest[0].Bytes(len(speedKey(0))), 0
	for more := true; more; {
		s.state.Bytes += growthPerStep
		noError(t, d.Commit(&kv.DiskBatch{State: s.state}))
		before := d.Trimmed()
		if more, err = d.Trim(s.state.Current, 10); err != nil {
			t.Fatal(err)
		}
		if removed := (d.Trimmed() - before) / each; removed > 1000 {
			bulks++
		} else if removed > 20 {
			t.Fatalf("a step of 10 removes %d versions", removed)
		}
	}
	if got := d.Trimmed() / each; got != int64(keys) || bulks != want {
		t.Errorf("%d versions are removed, with %d bulks; want %d, with %d", got, bulks, keys, want)
	}
}

// TestBulkPassesTheMemtable: a bulk batch bypasses the memtable. Pebble takes over its buffer, and leaves it empty.
func TestBulkPassesTheMemtable(t *testing.T) {
	const memtable = 1 << 20
	d, err := Open(Options{Dir: t.TempDir() + "/d", MemtableBytes: memtable})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	var trim trimmer
	for i := int64(1); trim.queue.memtableBytes() < memtable/2; i++ {
		trim.drop([]byte("key"), &kv.Stored{Version: kv.Version{ModRevision: i}})
	}
	w := d.(*store).deleteBatch(trim.queue.keys)
	if err := d.(*store).commit(w); err != nil || !w.b.Empty() {
		t.Errorf("a bulk of %d keys goes into the memtable: %v", len(trim.queue.keys), err)
	}
}

// TestFloorRisesDuringTrim: no version is counted twice, even if it was queued for one floor and still exists at the
// next.
func TestFloorRisesDuringTrim(t *testing.T) {
	p := newModelTest(t, 1)
	s := p.d.(*store)
	s.dataDir.bulkBytes = 0
	for range 2 {
		p.m.Current++
		b := &kv.DiskBatch{}
		for sub := range int32(30) {
			b.Changes = append(b.Changes, p.change("key", p.m.Current, sub))
		}
		b.State = p.m.DiskState
		p.must(p.d.Commit(b))
	}
	for floor, more := p.m.Current-1, true; more; {
		var err error
		more, err = p.d.Trim(floor, 1)
		if p.must(err); s.trimmer != nil && s.trimmer.walked() {
			floor = p.m.Current
		}
	}
	if p.m.trim(p.m.Current); p.d.Trimmed() != p.m.trimmed {
		t.Errorf("%d bytes are trimmed, want %d", p.d.Trimmed(), p.m.trimmed)
	}
	p.must(p.d.Close())
}

// TestBlocksAreJoinedWhileFloorRises: keys that are created and deleted leave no empty blocks, even if compactions are
// so frequent that no trim ever reaches the newest.
func TestBlocksAreJoinedWhileFloorRises(t *testing.T) {
	p := newModelTest(t, 1)
	s := p.d.(*store)
	const keys = 40
	for _, n := range []int64{1, 0} { // create the keys, then delete them
		p.m.Current++
		b := &kv.DiskBatch{}
		for sub := range int32(keys) {
			c := p.change(fmt.Sprint(sub), p.m.Current, sub)
			if n == 0 {
				c.Now = kv.Stored{Version: kv.Version{ModRevision: p.m.Current}, Sub: sub}
			}
			b.Changes = append(b.Changes, c)
		}
		b.State = p.m.DiskState
		b.State.Keys = n * keys
		p.must(p.d.Commit(b))
	}
	before := len(s.counts.blocks)
	for floor := p.m.Current; floor == p.m.Current || s.trimmer != nil; floor++ {
		_, err := p.d.Trim(floor, 1)
		p.must(err)
	}
	if after := len(s.counts.blocks); before < 5 || after != 1 {
		t.Errorf("of %d blocks without a key %d are left", before, after)
	}
	p.must(p.d.Close())
}
