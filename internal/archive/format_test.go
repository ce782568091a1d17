package archive

import (
	"encoding/hex"
	"reflect"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

func sampleSegment() *segment {
	s := &segment{
		entries: []raft.Entry{{Index: 8, Term: 2, Data: []byte("a")}, {Index: 9, Term: 3, Data: []byte("bc")}},
		marks:   []mark{{index: 8, micros: 100, revision: 5}, {index: 9, micros: 110, revision: 6}},
		digest:  rangeDigest{7, 9, Digest{1, 127}},
	}
	s.After.Index, s.Last.Index = 7, 9
	return s
}

func TestSegmentFormat(t *testing.T) {
	const want = "0802" + "02000161" + "0300026263" + "02" + "016405" + "010a01" + "0709017f"
	s := sampleSegment()
	if got := hex.EncodeToString(s.encode()); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got, err := decodeSegment(s.header, s.encode()); err != nil || !reflect.DeepEqual(got, s) {
		t.Errorf("decoded %+v, %v", got, err)
	}
}

func FuzzSegment(f *testing.F) {
	f.Add(sampleSegment().encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		s, err := decodeSegment(sampleSegment().header, data)
		for i := raft.Index(7); err == nil && i <= 9; i++ {
			if p := s.positionAt(i); p.Index != i {
				t.Errorf("entry %d is at %v", i, p)
			}
		}
	})
}

func FuzzObject(f *testing.F) {
	var a Archive
	data, _ := a.encode(sampleSegment().header, []byte("payload"))
	f.Add(data)
	f.Fuzz(func(t *testing.T, data []byte) {
		if o, err := decodeObject("name", data); err == nil {
			if plain, err := a.plain(o); err == nil && int64(len(plain)) != o.Bytes {
				t.Errorf("%d bytes, and the header says %d", len(plain), o.Bytes)
			}
		}
	})
}

func TestTimelineIsBoundedAndNeverEarly(t *testing.T) {
	var i raft.Index
	line := Timeline{Now: func() time.Time { return time.UnixMilli(int64(i)) }}
	for i = 1; i < 5*marksMax; i++ {
		line.Applied(i, i, 1, Digest{})
	}
	if len(line.marks) > marksMax {
		t.Errorf("%d marks", len(line.marks))
	}
	for i = 1; i < 5*marksMax; i++ {
		if late := line.marks[searchMarks(line.marks, i)].micros/1000 - int64(i); late < 0 || late > 8 {
			t.Fatalf("the mark of entry %d is %d ms late", i, late)
		}
	}
}
