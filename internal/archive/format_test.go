package archive

import (
	"encoding/hex"
	"fmt"
	"reflect"
	"strconv"
	"strings"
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

// TestLateEntries replays what a member observes. Each step takes 100 ms, unless it has a duration.
func TestLateEntries(t *testing.T) {
	for name, c := range map[string]struct{ script, want string }{
		"a follower":        {"hear 1, hear 2, apply 2, hear 2, hear 3, apply 3", ""},
		"a paused follower": {"hear 1, wait 60, hear 1, hear 3, apply 3, hear 3, hear 4, apply 4", "2-4 since 100"},
		"after the backlog": {"hear 1, wait 3, hear 1, hear 1, hear 1, hear 1, hear 1, hear 2, apply 2", ""},
		"a slow applier":    {"hear 1, hear 2, hear 2, hear 2, hear 3, apply 3", "2-2 since 100"},
		"a restart":         {"hear 5, apply 5, hear 5, hear 6, apply 6", "2-5 since 0"},
		"an idle leader":    {"lead 1, lead 2, apply 2, wait 60, lead 3, apply 3", "2-2 since 0"},
		"a predecessor's tail": {"wait 30, hear 1, wait 10, lead 1, lead 4, apply 4, lead 5, apply 5",
			"2-4 since 1100"},
	} {
		now := time.UnixMilli(0)
		line := Timeline{Now: func() time.Time { return now }}
		line.Skipped(1, 1)
		for step := range strings.SplitSeq(c.script, ", ") {
			verb, number, _ := strings.Cut(step, " ")
			n, _ := strconv.Atoi(number)
			switch now = now.Add(100 * time.Millisecond); verb {
			case "wait":
				now = now.Add(time.Duration(n-1) * 100 * time.Millisecond)
			case "hear":
				line.Heard(1, raft.Index(n))
			case "lead":
				line.Leads(2, raft.Index(n))
			case "apply":
				line.Skipped(raft.Index(n), 1)
			}
		}
		var got []string
		for _, r := range line.late {
			got = append(got, fmt.Sprintf("%d-%d since %d", r.After+1, r.Last, max(r.Since.UnixMilli(), 0)))
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func FuzzName(f *testing.F) {
	f.Add("owner/" + strings.Repeat("0123456789abcdef-", 4) + checksum(nil))
	f.Fuzz(func(t *testing.T, name string) {
		n, ok := parseName(recordDir, name, 4)
		want := fmt.Sprintf("owner/%016x-%016x-%016x-%016x-", n[0], n[1], n[2], n[3])
		if ok && !strings.HasPrefix(name, want) {
			t.Errorf("%q is parsed as %s", name, want)
		}
	})
}

// TestLateWriteIsNotRecent: after a restart, the next write's mark does not bound when it was acknowledged.
func TestLateWriteIsNotRecent(t *testing.T) {
	for revision, wantKnown := range map[int64]bool{1: true, 2: false} {
		now, current := time.UnixMilli(0), int64(1)
		line := Timeline{Now: func() time.Time { return now }, Revision: func() int64 { return current }}
		line.Skipped(1, 1)
		now, current = now.Add(time.Hour), revision
		line.Skipped(3, 2)
		if until, known := line.currentUntil(1); known != wantKnown || known && !until.Equal(now) {
			t.Errorf("at revision %d, entry 1 was the newest until %v (known: %v)", revision, until, known)
		}
	}
}

// TestSignalName: members of different releases must predict the same name.
func TestSignalName(t *testing.T) {
	const zero = "0000000000000000"
	data := "BLSa\x01\x28\x00\x00\x00" + `{"bytes":0,"history":"` + zero + `"}`
	want := "owner/signal-" + zero + "-0000000000000001-" + zero + "-" + zero + "-" + checksum([]byte(data))
	if got := records(nil).nextSignal().name; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
