package snapshot

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/balsa-raft/balsa/raft"
)

// See the package documentation for the layout.
const (
	fileMagic    = "balsasnp"
	trailerMagic = "bEnd"
	versionFull  = 1
	versionSmall = 2 // see Meta.Small; same layout
	versionGzip  = 3 // see Meta.Compressed; same layout

	headerStartBytes = 16 // magic, version and length: the same in every version
	headerFixedBytes = 52
	headerBytesMax   = headerFixedBytes + ConfigurationBytesMax
	blockBytes       = 64 << 10 // content bytes per block
	blockHeaderBytes = 8
	trailerBytes     = 24
	trailerCRCOffset = 20
	trailerSumOffset = 16
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// appendHeader appends the header of a snapshot. Its last four bytes are its checksum.
func appendHeader(b []byte, m Meta, clusterID uint64) []byte {
	le := binary.LittleEndian
	start := len(b)
	b = append(b, fileMagic...)
	b = le.AppendUint32(b, m.version())
	b = le.AppendUint32(b, uint32(headerFixedBytes+len(m.Configuration)))
	b = le.AppendUint64(b, clusterID)
	b = le.AppendUint64(b, uint64(m.Group))
	b = le.AppendUint64(b, uint64(m.Index))
	b = le.AppendUint64(b, uint64(m.Term))
	b = append(b, m.Configuration...)
	return le.AppendUint32(b, crc32.Checksum(b[start:], castagnoli))
}

func (m Meta) version() uint32 {
	if m.Small {
		return versionSmall
	}
	if m.Compressed {
		return versionGzip
	}
	return versionFull
}

// headerLength parses the length from the start of a header. The bound keeps a corrupt length from causing a huge
// allocation.
func headerLength(b []byte) (int64, error) {
	if len(b) < headerStartBytes || string(b[:8]) != fileMagic {
		return 0, errors.New("no header")
	}
	n := binary.LittleEndian.Uint32(b[12:])
	if n < headerStartBytes+4 || n > headerBytesMax {
		return 0, fmt.Errorf("invalid header length of %d bytes", n)
	}
	return int64(n), nil
}

// parseHeader parses a header, which must be exactly as long as its length field says. The configuration aliases b.
func parseHeader(b []byte) (m Meta, clusterID uint64, err error) {
	le := binary.LittleEndian
	if crc32.Checksum(b[:len(b)-4], castagnoli) != headerCRC(b) {
		return Meta{}, 0, errors.New("header checksum mismatch")
	}
	v := le.Uint32(b[8:])
	if v < versionFull || v > versionGzip {
		return Meta{}, 0, fmt.Errorf("%w: format %d, this version reads %d to %d",
			ErrUnsupported, v, versionFull, versionGzip)
	}
	if len(b) < headerFixedBytes {
		return Meta{}, 0, fmt.Errorf("invalid header length of %d bytes", len(b))
	}
	m = Meta{
		Group:         raft.GroupID(le.Uint64(b[24:])),
		Index:         raft.Index(le.Uint64(b[32:])),
		Term:          raft.Term(le.Uint64(b[40:])),
		Configuration: b[48 : len(b)-4 : len(b)-4],
		Small:         v == versionSmall,
		Compressed:    v == versionGzip,
	}
	return m, le.Uint64(b[16:]), nil
}

func headerCRC(b []byte) uint32 { return binary.LittleEndian.Uint32(b[len(b)-4:]) }

// sealBlock fills in the header of the block in b, whose content follows the space reserved for the header. It returns
// the block's checksum, to which the next block's is chained.
func sealBlock(b []byte, prevCRC uint32) (crc uint32) {
	le := binary.LittleEndian
	le.PutUint32(b[0:], uint32(len(b)-blockHeaderBytes))
	crc = blockCRC(b, prevCRC)
	le.PutUint32(b[4:], crc)
	return crc
}

func blockCRC(b []byte, prevCRC uint32) uint32 {
	return crc32.Update(crc32.Update(prevCRC, castagnoli, b[:4]), castagnoli, b[blockHeaderBytes:])
}

// appendTrailer appends the trailer to an empty b. sum is the IEEE checksum of all bytes before the trailer.
func appendTrailer(b []byte, content int64, sum, crcOfHeader uint32) []byte {
	le := binary.LittleEndian
	b = le.AppendUint32(b, 0)
	b = append(b, trailerMagic...)
	b = le.AppendUint64(b, uint64(content))
	b = le.AppendUint32(b, crc32.Update(sum, crc32.IEEETable, b))
	return le.AppendUint32(b, crc32.Update(crcOfHeader, castagnoli, b))
}

// trailer holds the fields of a valid trailer.
type trailer struct {
	content int64
	sum     uint32
}

func parseTrailer(b []byte, crcOfHeader uint32) (tr trailer, ok bool) {
	le := binary.LittleEndian
	if len(b) != trailerBytes || le.Uint32(b) != 0 || string(b[4:8]) != trailerMagic ||
		crc32.Update(crcOfHeader, castagnoli, b[:trailerCRCOffset]) != le.Uint32(b[trailerCRCOffset:]) {
		return trailer{}, false
	}
	return trailer{content: int64(le.Uint64(b[8:])), sum: le.Uint32(b[trailerSumOffset:])}, true
}

// fileBytes returns the size of a file with the given header and content sizes, or -1 if the content size is invalid.
func fileBytes(headerBytes, content int64) int64 {
	if content < 0 || content > 1<<60 {
		return -1
	}
	blocks := (content + blockBytes - 1) / blockBytes
	return headerBytes + content + blocks*blockHeaderBytes + trailerBytes
}

// isFileSize reports whether size is a possible file size for a header of this length.
func isFileSize(headerBytes, size int64) bool {
	if size < headerBytes+trailerBytes || size > 1<<60 {
		return false
	}
	last := (size - headerBytes - trailerBytes) % (blockHeaderBytes + blockBytes)
	return last == 0 || last > blockHeaderBytes
}
