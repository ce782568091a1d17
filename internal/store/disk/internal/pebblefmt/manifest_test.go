package pebblefmt

import (
	"bytes"
	"slices"
	"testing"
	"time"

	pebblerecord "github.com/cockroachdb/pebble/v2/record"
)

// manifestOf returns a file with these records as Pebble writes it, and where the last one starts.
func manifestOf(records ...[]byte) (b []byte, last int) {
	var buf bytes.Buffer
	w := pebblerecord.NewWriter(&buf)
	for _, r := range records {
		last = buf.Len()
		w.WriteRecord(r)
		w.Flush()
	}
	return buf.Bytes(), last
}

func scanned(b []byte) ManifestScan {
	m, _ := ScanManifest(bytes.NewReader(b)) // no I/O errors
	return m
}

// TestManifestScan: a flipped bit before the last record counts as corruption, and a torn write never does.
func TestManifestScan(t *testing.T) {
	lookalike, _ := manifestOf([]byte("a key that looks like a record"))
	text := func(n int) []byte { return bytes.Repeat([]byte("x"), n) }
	for _, records := range [][][]byte{
		{text(30), text(100), text(1), append(lookalike, text(40)...)},
		{text(ManifestBlockBytes - 10), text(70_000), text(50), text(70_000)},
	} {
		b, last := manifestOf(records...)
		if m := scanned(b); m != (ManifestScan{Records: 4, End: int64(len(b))}) {
			t.Fatalf("intact: %+v", m)
		}
		step := 1 + len(b)/300
		for i := 0; i < last; i += step {
			for bit := range 8 {
				b[i] ^= 1 << bit
				if m := scanned(b); !m.Corrupt && (m.Torn || m.Records != 4) { // padding has no checksum
					t.Fatalf("bit %d at %d of %d: %+v", bit, i, len(b), m)
				}
				b[i] ^= 1 << bit
			}
		}
		for i := last + 1; i < len(b); i += step {
			hole := bytes.Clone(b)
			clear(hole[max(i, last+chunkHeaderBytes):min(i+512, len(b))])
			for _, torn := range [][]byte{b[:i], hole} {
				if m := scanned(torn); m != (ManifestScan{Records: 3, End: int64(last), Torn: true}) {
					t.Fatalf("torn at %d of %d: %+v", i, len(b), m)
				}
			}
		}
	}
}

func FuzzManifestScan(f *testing.F) {
	b, _ := manifestOf([]byte("one"), []byte("two"))
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		if m := scanned(b); m.End > int64(len(b)) {
			t.Errorf("%+v of %d bytes", m, len(b))
		}
		if ends := ChunkEnds(b); !slices.IsSorted(ends) {
			t.Errorf("the chunks end at %d", ends)
		}
		fixed := bytes.Clone(b)
		if FixTimes(fixed, time.Unix(1<<30, 0), time.Unix(1<<32, 0)); scanned(fixed).Records != scanned(b).Records {
			t.Errorf("FixTimes changes %+v to %+v", scanned(b), scanned(fixed))
		}
	})
}
