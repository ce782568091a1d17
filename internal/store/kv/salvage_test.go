package kv

import (
	"bytes"
	"math/rand"
	"reflect"
	"testing"
)

// TestSalvageSnapshot cuts a snapshot at many points, also between two versions of a key. The keys before lostFrom are
// as they were, and the store is one that commands could have produced.
func TestSalvageSnapshot(t *testing.T) { eachDisk(t, salvageSnapshot) }

func salvageSnapshot(t *testing.T, newDisk func() testDisk) {
	g := &generator{Rand: rand.New(rand.NewSource(1))}
	whole := storeOf(grant(1, 5), putLeased(1, "a"), put("a", "1"), revoke(1), grant(2, 5), putLeased(2, "aa"))
	for range 30 {
		applyOne(whole, Command{Put: g.putRequest()})
	}
	mustApply(whole, del("b"))
	mustApply(whole, del("c"))
	p := whole.snapshot()
	p.size = 1 // one version per block
	var blockEnds []int
	var snapshot []byte
	if err := p.write(writerFunc(func(b []byte) (int, error) {
		snapshot = append(snapshot, b...)
		blockEnds = append(blockEnds, len(snapshot))
		return len(b), nil
	})); err != nil {
		t.Fatal(err)
	}
	for _, end := range blockEnds[1:] {
		disk, err := newDisk().open()
		if err != nil {
			t.Fatal(err)
		}
		s, lostFrom, err := SalvageSnapshot(disk, 1000, bytes.NewReader(snapshot[:end-1]))
		if err != nil {
			t.Fatal(err)
		}
		intact := RangeRequest{Key: []byte{0}, RangeEnd: []byte(max(lostFrom, "\x01"))}
		want, _ := whole.Range(intact)
		if got, err := s.Range(intact); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("before %q there is %s, %v, want %s", lostFrom, show(got), err, show(want))
		}
		if end == len(snapshot) && dump(t, s, 0) != dump(t, whole, 0) {
			t.Errorf("only the end block is lost, and the keys are %s", dump(t, s, 0))
		}
		wellFormed(t, s)
		restored(t, snapshotOf(t, s))
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
}
