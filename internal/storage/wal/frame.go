package wal

import (
	"encoding/binary"
	"hash/crc32"
)

// frame is a frame's header. See the package documentation for its layout.
type frame struct {
	payload   int // bytes
	records   uint32
	prevCRC   uint32
	seq       uint64
	lsn       uint64
	syncedLSN uint64
	flags     uint32
	crc       uint32
}

const (
	blockBytes       = 4096
	frameHeaderBytes = 48
	frameCRCOffset   = 44
	frameMagic       = 0x6d724662 // "bFrm"

	// frameBytesMax bounds a batch. The host's queues are bounded far below it.
	frameBytesMax = 1 << 30
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// roundUp rounds n up to whole blocks.
func roundUp(n int64) int64 { return (n + blockBytes - 1) &^ (blockBytes - 1) }

// bytes returns the frame's size in its segment, including padding.
func (f frame) bytes() int64 { return roundUp(frameHeaderBytes + int64(f.payload)) }

// seal writes the frame's header into the space reserved for it before the payload in b, and sets f.crc.
func (f *frame) seal(b []byte, seed uint32) {
	le := binary.LittleEndian
	le.PutUint32(b[0:], frameMagic)
	le.PutUint32(b[4:], uint32(f.payload))
	le.PutUint32(b[8:], f.records)
	le.PutUint32(b[12:], f.prevCRC)
	le.PutUint64(b[16:], f.seq)
	le.PutUint64(b[24:], f.lsn)
	le.PutUint64(b[32:], f.syncedLSN)
	le.PutUint32(b[40:], f.flags)
	f.crc = frameCRC(b[:frameHeaderBytes+f.payload], seed)
	le.PutUint32(b[frameCRCOffset:], f.crc)
}

func frameCRC(b []byte, seed uint32) uint32 {
	return crc32.Update(crc32.Update(seed, castagnoli, b[:frameCRCOffset]), castagnoli, b[frameHeaderBytes:])
}

// claimedBytes returns the frame length according to the header at the start of b, or zero if b is shorter than a
// header.
func claimedBytes(b []byte) int64 {
	if len(b) < frameHeaderBytes {
		return 0
	}
	return frameHeaderBytes + int64(binary.LittleEndian.Uint32(b[4:]))
}

// parseFrame parses the frame at the start of b. ok means that it belongs to segment seq and its checksum matches.
// Otherwise the header is unverified, and payload is nil unless it fits into b.
func parseFrame(b []byte, seq uint64, seed uint32) (f frame, payload []byte, ok bool) {
	le := binary.LittleEndian
	if len(b) < frameHeaderBytes || le.Uint32(b) != frameMagic {
		return frame{}, nil, false
	}
	n := le.Uint32(b[4:])
	f = frame{
		records:   le.Uint32(b[8:]),
		prevCRC:   le.Uint32(b[12:]),
		seq:       le.Uint64(b[16:]),
		lsn:       le.Uint64(b[24:]),
		syncedLSN: le.Uint64(b[32:]),
		flags:     le.Uint32(b[40:]),
		crc:       le.Uint32(b[frameCRCOffset:]),
	}
	if int64(n) > int64(len(b)-frameHeaderBytes) {
		return f, nil, false
	}
	f.payload = int(n)
	end := frameHeaderBytes + f.payload
	//mutant:true 1 wal-recycled-frame-accepted
	//mutant:true 2 wal-frame-checksum-ignored
	return f, b[frameHeaderBytes:end:end], f.seq == seq && frameCRC(b[:end], seed) == f.crc
}

// logSeed returns the initial value of a log's frame checksums, so that another log's frames never verify.
func logSeed(id uint64) uint32 {
	return crc32.Checksum(binary.LittleEndian.AppendUint64(nil, id), castagnoli)
}
