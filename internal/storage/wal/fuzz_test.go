package wal

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"testing"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// FuzzRecovery opens logs of arbitrary bytes. Open must not panic. A log that it accepts must accept an append and
// reopen, and one that it rejects must be rejected again.
func FuzzRecovery(f *testing.F) {
	golden, _ := writeGolden(f)
	first := contentsOf(f, golden, segmentPath(1))
	f.Add(byte(0), uint16(0), first[:3*blockBytes])
	f.Add(byte(1), uint16(3), first[2*blockBytes+frameHeaderBytes:][:64])
	f.Add(byte(2), uint16(4096+20), []byte{1, 2, 3})
	second := contentsOf(f, golden, segmentPath(2))
	for block := range 5 { // with a checkpoint, moved entries and compactions
		f.Add(byte(1), uint16(1+block), second[block*blockBytes+frameHeaderBytes:][:40])
		f.Add(byte(4), uint16(1+block), second[block*blockBytes+frameHeaderBytes:][:40])
	}
	f.Add(byte(2), uint16(60), []byte{})
	f.Add(byte(3), uint16(2), first[2*blockBytes+frameHeaderBytes:][:37])
	f.Fuzz(func(t *testing.T, kind byte, n uint16, b []byte) {
		if len(b) > 64<<10 {
			return
		}
		d := memfs.New()
		if err := d.MkdirAll(dir); err != nil {
			t.Fatal(err)
		}
		switch kind % 5 {
		case 0: // the input as one file
			plant(t, d, 1, b)
		case 1: // the input as records in a valid frame; the fuzzer cannot guess checksums
			plant(t, d, 1, validSegment(1, uint32(n), b))
		case 2: // a valid log with some bytes changed
			x := append([]byte(nil), first...)
			for i, c := range b {
				x[(int(n)+i)%len(x)] ^= c
			}
			plant(t, d, 1, x)
			plant(t, d, 2, contentsOf(t, golden, segmentPath(2)))
		case 3: // headers and frames with arbitrary fields and valid checksums
			plant(t, d, 1, resealed(validSegment(1, uint32(n), b), b))
			plant(t, d, 2, resealed(validSegment(2, uint32(n), b), b))
		case 4: // the input as the records after the checkpoint of the only remaining segment
			plant(t, d, 5, loneSegment(uint32(n), b))
		}
		l, err := Open(d, dir, small)
		if err != nil {
			_, again := Open(d, dir, small)
			if again == nil || errors.Is(again, ErrCorrupt) != errors.Is(err, ErrCorrupt) {
				t.Fatalf("rejected with %v, and then %v", err, again)
			}
			return
		}
		if err := l.Append([]Save{put(1<<60, 1<<60, 1, "x")}); err != nil {
			t.Fatal(err)
		}
		found := l.Groups()
		if err := l.Prepare(); err != nil {
			t.Fatal(err)
		}
		l = mustOpen(t, d, small)
		if len(l.Groups()) < len(found) {
			t.Fatalf("found %v and then %v", found, l.Groups())
		}
		for _, g := range found {
			if g.LastIndex >= g.FirstIndex {
				if _, err := l.Entries(g.Group, g.FirstIndex, g.LastIndex, 1<<20); err != nil {
					t.Fatal(err)
				}
			}
		}
	})
}

func plant(t *testing.T, d *memfs.FS, seq int, b []byte) {
	f, err := d.Create(segmentPath(seq))
	if err == nil {
		_, err = f.WriteAt(b, 0)
	}
	if err = errors.Join(err, f.Sync(), d.SyncDir(dir)); err != nil {
		t.Fatal(err)
	}
}

// validSegment returns a segment with one frame that has this payload.
func validSegment(seq uint64, records uint32, payload []byte) []byte {
	fr := frame{payload: len(payload), records: records, seq: seq, lsn: 1, syncedLSN: 1}
	b := make([]byte, blockBytes+fr.bytes()+blockBytes)
	header{id: small.ID, seq: seq, size: uint64(len(b)), firstLSN: 1, syncedLSN: 1}.seal(b)
	copy(b[blockBytes+frameHeaderBytes:], payload)
	fr.seal(b[blockBytes:], logSeed(small.ID))
	return b
}

// loneSegment returns a segment whose predecessors are gone. It has a checkpoint of two groups, whose entries are
// holes, and a frame with the payload.
func loneSegment(records uint32, payload []byte) []byte {
	groups := wire.AppendGroupRecord(nil, &wire.Record{
		Group: 1, HardState: stateOf(1 << 50), First: 3, BaseTerm: 1, Last: 9,
	})
	groups = wire.AppendGroupRecord(groups, &wire.Record{Group: 2, HardState: stateOf(1 << 50), First: 1, Last: 2})
	one := frame{payload: len(groups), records: 2, seq: 5, lsn: 20, syncedLSN: 20}
	two := frame{payload: len(payload), records: records, seq: 5, lsn: 21, syncedLSN: 21}
	b := make([]byte, blockBytes+one.bytes()+two.bytes()+blockBytes)
	header{id: small.ID, seq: 5, size: uint64(len(b)), firstLSN: 20, syncedLSN: 20}.seal(b)
	copy(b[blockBytes+frameHeaderBytes:], groups)
	one.seal(b[blockBytes:], logSeed(small.ID))
	two.prevCRC = one.crc
	copy(b[blockBytes+one.bytes()+frameHeaderBytes:], payload)
	two.seal(b[blockBytes+one.bytes():], logSeed(small.ID))
	return b
}

// resealed applies edits to the header and the frame, and recomputes the checksums.
func resealed(b, edits []byte) []byte {
	for i := 0; i+2 <= len(edits) && i < 64; i += 2 {
		b[8+int(edits[i])%(headerCRCOffset-8)] ^= edits[i+1]
		if i%4 == 0 {
			b[blockBytes+8+int(edits[i])%(frameCRCOffset-8)] ^= edits[i+1]
		}
	}
	binary.LittleEndian.PutUint32(b[headerCRCOffset:], crc32.Checksum(b[:headerCRCOffset], castagnoli))
	fr, payload, _ := parseFrame(b[blockBytes:], 0, 0)
	if payload != nil {
		binary.LittleEndian.PutUint32(b[blockBytes+frameCRCOffset:],
			frameCRC(b[blockBytes:blockBytes+frameHeaderBytes+fr.payload], logSeed(small.ID)))
	}
	return b
}
