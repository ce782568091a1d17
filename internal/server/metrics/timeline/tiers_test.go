package timeline

import (
	"bytes"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

var midnight = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func TestTiersAreBounded(t *testing.T) {
	var h tiers
	stall := Event{At: midnight, Kind: SlowFsync, Duration: time.Minute, Peak: time.Minute}
	h.addEvent(stall)
	h.addEvent(Event{At: midnight, Kind: Election})
	for i := range 1000 {
		at := midnight.Add(time.Hour + time.Duration(i)*time.Minute)
		h.addEvent(Event{At: at, Kind: SlowFsync, Duration: time.Second, Peak: time.Second})
		for range kindEventsMax {
			h.addEvent(truncated(Event{At: at, Kind: Kind(fmt.Sprint("new-", i)), Text: strings.Repeat("x", 1000)}))
		}
	}
	for at := midnight; at.Before(midnight.Add(50 * time.Hour)); at = at.Add(fineInterval) {
		h.addSample(point{at: at.UnixMilli()})
	}
	if len(h.minutes) != minutePointsMax || len(h.fine) != finePointsMax || len(h.events) != kindsMax ||
		len(h.events[SlowFsync]) != kindEventsMax || len(h.encode())+appendedBytesMax > fileBytesMax {
		t.Errorf("%d minutes, %d fine points, %d kinds, %d slow fsyncs, %d bytes", len(h.minutes), len(h.fine),
			len(h.events), len(h.events[SlowFsync]), len(h.encode()))
	}
	if !slices.Contains(h.events[SlowFsync], stall) || len(h.events[Election]) != 1 {
		t.Error("minor events have evicted the longest stall, or the election")
	}
}

func exampleTiers() (h tiers) {
	h.addEvent(Event{At: midnight, Kind: Start, Member: 1, Name: "n1", Text: "0.3.0", Duration: time.Minute})
	h.addEvent(Event{At: midnight.Add(time.Second), Kind: Election, Member: 1 << 63, Term: 7})
	h.addEvent(Event{At: midnight.Add(time.Second), Kind: SlowWrites, Member: 1, Peak: time.Second, Failures: 2})
	for i := range 3 {
		p := point{at: midnight.Add(time.Duration(i) * 40 * time.Second).UnixMilli()}
		for column := range colDiskFreeBytes + 1 {
			p.values[column] = int64(1000*column + i)
		}
		h.addSample(p)
	}
	h.lastAlive = h.lastAlive.UTC()
	return h
}

// TestVersion1 opens a file that the first version of the format wrote.
func TestVersion1(t *testing.T) {
	want := exampleTiers()
	file, err := os.ReadFile("testdata/timeline-1")
	if err != nil {
		t.Fatal(err)
	}
	file = appendRecord(file, 200, []byte("from a later release"))
	got, intact := decode(file)
	if got.lastAlive = got.lastAlive.UTC(); !intact || !reflect.DeepEqual(got, want) {
		t.Errorf("intact %v\n got %+v\nwant %+v", intact, got, want)
	}
}

// TestCorruptFile: a flipped bit loses the records from there on, like a torn write, and changes none.
func TestCorruptFile(t *testing.T) {
	example := exampleTiers()
	file := example.encode()
	for i := range file {
		flipped := slices.Clone(file)
		flipped[i] ^= 1 << (i % 8)
		got, intact := decode(flipped)
		torn, _ := decode(file[:i])
		if intact || !reflect.DeepEqual(got, torn) {
			t.Fatalf("byte %d: intact %v\n got %+v\nwant %+v", i, intact, got, torn)
		}
	}
}

// FuzzDecode wraps its input in a valid record, or the checksum would reject nearly all of it.
func FuzzDecode(f *testing.F) {
	f.Add(byte(recordEvent), []byte(`{"at":"2026-01-01T00:00:00Z","kind":"pause","member":"1","duration":-1}`))
	f.Add(byte(recordSample), bytes.Repeat([]byte{0xff, 0x7f}, 30))
	f.Add(byte(recordState), []byte{1})
	example := exampleTiers()
	f.Fuzz(func(t *testing.T, kind byte, body []byte) {
		decode(append([]byte(magic), body...))
		h, _ := decode(appendRecord(example.encode(), kind, body))
		if _, intact := decode(h.encode()); !intact {
			t.Error("the decoded history cannot be encoded again")
		}
		g := Request{}.Grid(midnight.Add(time.Hour))
		Merge([]Source{{ID: 1, Voter: true, Local: (&Recorder{tiers: h}).Local(g)}}, g, midnight)
	})
}
