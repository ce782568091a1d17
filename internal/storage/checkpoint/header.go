package checkpoint

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/raft"
)

// Header describes a checkpoint, and has the host's replicated state at the same entry. Integers are little-endian:
//
//	magic "BLSc" | version u8 = 1 | length u32, of the whole header
//	format u64 | cluster u64 | group u64 | index u64 | term u64
//	applied index u64 | applied term u64 | sender u64 | epoch u64
//	length u32 | configuration | length u32 | session table
//	for each file: size u64 | length u32 | name
type Header struct {
	Format  uint64 // see Store.CheckpointFormat
	Cluster uint64
	Entry
	// Applied and AppliedTerm are what the files record. No command follows that entry up to Index.
	Applied     raft.Index
	AppliedTerm raft.Term
	// Sender and Epoch distinguish checkpoints whose files have the same names and sizes, but not the same bytes.
	Sender raft.NodeID
	Epoch  uint64

	Configuration, Sessions []byte
	Files                   []File // sorted by name
}

// Entry is the last log entry that a checkpoint includes.
type Entry struct {
	Group raft.GroupID
	Index raft.Index
	Term  raft.Term
}

const (
	magic       = "BLSc"
	version     = 1
	prefixBytes = len(magic) + 1 + 4

	// headerBytesMax bounds a header, which both sides hold in memory. A larger one is neither sent nor accepted.
	headerBytesMax = 256 << 20
	// filesMax, fileBytesMax and nameBytesMax do the same for the list of files.
	filesMax, fileBytesMax, nameBytesMax = 1 << 20, 1 << 40, 64
)

func (h *Header) encode() []byte {
	le := binary.LittleEndian
	b := le.AppendUint32(append([]byte(magic), version), 0)
	for _, n := range []uint64{
		h.Format, h.Cluster, uint64(h.Group), uint64(h.Index), uint64(h.Term),
		uint64(h.Applied), uint64(h.AppliedTerm), uint64(h.Sender), h.Epoch,
	} {
		b = le.AppendUint64(b, n)
	}
	b = appendBytes(appendBytes(b, h.Configuration), h.Sessions)
	for _, f := range h.Files {
		b = appendBytes(le.AppendUint64(b, uint64(f.Size)), []byte(f.Name))
	}
	le.PutUint32(b[prefixBytes-4:], uint32(min(len(b), headerBytesMax+1)))
	return b
}

func appendBytes(b, field []byte) []byte {
	return append(binary.LittleEndian.AppendUint32(b, uint32(len(field))), field...)
}

// idOf returns the ID of the checkpoint with this header.
func idOf(header []byte) uint64 {
	sum := sha256.Sum256(header)
	return binary.LittleEndian.Uint64(sum[:])
}

// headerLength returns the length of the header that starts with b.
func headerLength(b []byte) (int, error) {
	if len(b) < prefixBytes || string(b[:len(magic)]) != magic {
		return 0, errors.New("the header is missing")
	}
	if v := b[len(magic)]; v != version {
		return 0, fmt.Errorf("the header has version %d, and this version of Balsa reads %d", v, version)
	}
	n := binary.LittleEndian.Uint32(b[prefixBytes-4:])
	if n <= uint32(prefixBytes) || n > headerBytesMax {
		return 0, fmt.Errorf("invalid header length of %d bytes", n)
	}
	return int(n), nil
}

// decodeHeader decodes and validates a header. The result aliases b.
func decodeHeader(b []byte) (*Header, error) {
	if n, err := headerLength(b); err != nil {
		return nil, err
	} else if n != len(b) {
		return nil, fmt.Errorf("the header has %d bytes instead of %d", len(b), n)
	}
	d := decoder{rest: b[prefixBytes:]}
	h := &Header{
		Format: d.uint(8), Cluster: d.uint(8),
		Entry:   Entry{raft.GroupID(d.uint(8)), raft.Index(d.uint(8)), raft.Term(d.uint(8))},
		Applied: raft.Index(d.uint(8)), AppliedTerm: raft.Term(d.uint(8)),
		Sender: raft.NodeID(d.uint(8)), Epoch: d.uint(8),
		Configuration: d.take(d.uint(4)), Sessions: d.take(d.uint(4)),
	}
	for previous := ""; len(d.rest) > 0; {
		size, name := d.uint(8), d.take(d.uint(4))
		if len(h.Files) == filesMax || size > fileBytesMax || !isName(name) || string(name) <= previous {
			return nil, fmt.Errorf("invalid file %d in the header: %.64q, %d bytes", len(h.Files), name, size)
		}
		previous = string(name)
		h.Files = append(h.Files, File{previous, int64(size)})
	}
	switch {
	case d.short:
		return nil, errors.New("the header is truncated")
	case h.Applied > h.Index || h.AppliedTerm > h.Term:
		return nil, fmt.Errorf("a checkpoint of entry %d, term %d cannot have applied entry %d, term %d",
			h.Index, h.Term, h.Applied, h.AppliedTerm)
	}
	return h, nil
}

// isName reports whether a name cannot escape the directory that it is joined with.
func isName(name []byte) bool {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"
	return len(name) > 0 && len(name) <= nameBytesMax && name[0] != '.' && strings.Trim(string(name), allowed) == ""
}

// decoder consumes fields from rest. Past the end, they are zero.
type decoder struct {
	rest  []byte
	short bool
}

func (d *decoder) take(n uint64) (b []byte) {
	if n > uint64(len(d.rest)) {
		d.rest, d.short = nil, true
		return nil
	}
	b, d.rest = d.rest[:n:n], d.rest[n:]
	return b
}

func (d *decoder) uint(bytes uint64) uint64 {
	var b [8]byte
	copy(b[:], d.take(bytes))
	return binary.LittleEndian.Uint64(b[:])
}

// offsets returns where each file starts in a stream, and then the stream's size.
func (h *Header) offsets(headerBytes int) []int64 {
	offsets := append(make([]int64, 0, len(h.Files)+1), int64(headerBytes))
	for i, f := range h.Files {
		offsets = append(offsets, offsets[i]+f.Size)
	}
	return offsets
}
