package archive

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// An object is a manifest, a part of a full backup, a log segment, or an ownership record:
//
//	"BLSa" | format u8 | header length u32 | header (JSON) | payload, compressed and then encrypted
//
// The header is not encrypted, because servers hold no key and must continue each other's uploads.
const (
	objectMagic     = "BLSa"
	objectFormat    = 1
	preambleBytes   = len(objectMagic) + 1 + 4
	payloadBytesMax = 64 << 20 // a larger one is corrupt
)

// Point is the state after one log entry.
type Point struct {
	Index    raft.Index `json:"index"`
	Term     raft.Term  `json:"term"`
	Time     time.Time  `json:"time,omitzero"`     // the entry was applied by then
	Revision int64      `json:"revision,omitzero"` // zero if the state machine has none
}

func (p Point) String() string {
	at := p.Time.UTC().Format(time.RFC3339Nano)
	if p.Revision == 0 {
		return fmt.Sprintf("index %d at %s", p.Index, at)
	}
	return fmt.Sprintf("revision %d at %s", p.Revision, at)
}

// position identifies an entry. Index and term are not enough: a cluster whose disks were reverted reuses them.
type position struct {
	Point
	Hash string `json:"hash,omitzero"` // checksum of the entry's data; empty if it was compacted
	// Write is nil if it is unknown, as in the objects of 0.3.0 and 0.4.0.
	Write *lastWrite `json:"write,omitzero"`

	// See lineage.Entry. Each is zero if it is unknown, as in the objects of 0.3.0 and 0.4.0.
	Command      string `json:"command,omitzero"` // Hash of the last command up to here: all no-ops have the same Hash
	FirstCommand uint32 `json:"first,omitzero"`   // see lineage.FirstCommand
	Writer       uint64 `json:"writer,omitzero"`  // see record.writer
}

func positionOf(e raft.Entry) position {
	return position{Point: Point{Index: e.Index, Term: e.Term}, Hash: checksum(e.Data)}
}

// lastCommand returns the checksum of the last command among entries, or "".
func lastCommand(entries []raft.Entry) string {
	for _, e := range slices.Backward(entries) {
		if e.Type == raft.EntryCommand {
			return checksum(e.Data)
		}
	}
	return ""
}

// header is the unencrypted part of an object. All kinds of objects share the type, and each sets some of its fields:
// docs/internals/formats.md has the table. In memory, a manifest's header also stands for its full backup.
type header struct {
	Compression string `json:"compression,omitzero"`
	Encrypted   bool   `json:"encrypted,omitzero"`
	Key         string `json:"key,omitzero"` // Archive.KeyID
	Bytes       int64  `json:"bytes"`        // size of the plain payload; in a manifest, of all parts

	History      string       `json:"history,omitzero"`
	Incarnations []uint64     `json:"incarnations,omitzero"` // the random IDs of the members' data directories
	After        position     `json:"after,omitzero"`        // the entry before a segment
	Last         position     `json:"last,omitzero"`
	Late         []indexRange `json:"late,omitzero"` // see lateAfter

	// Only in a manifest.
	Cluster       uint64      `json:"cluster,omitzero"`
	Member        raft.NodeID `json:"member,omitzero"`
	Configuration []byte      `json:"configuration,omitzero"`
	Reason        string      `json:"reason,omitzero"`
	Started       time.Time   `json:"started,omitzero"`  // when the history started
	Replaces      []string    `json:"replaces,omitzero"` // earlier histories
	Parts         []string    `json:"parts,omitzero"`
	Recorded      bool        `json:"recorded,omitzero"` // its uploader records ownership and gaps, unlike 0.3.0
	Archived      raft.Index  `json:"archived,omitzero"` // how far the log was archived when the backup was complete
	Named         bool        `json:"named,omitzero"`    // see datadir.RestoredByName

	// Only in a claim.
	Addresses []string         `json:"addresses,omitzero"`
	Others    []claimEntry     `json:"others,omitzero"`
	Ends      map[string]Point `json:"ends,omitempty"` // by history: see endsForClaim
}

// object is a downloaded object, whose checksum has been verified. Archive.plain decodes its payload.
type object struct {
	header
	name    string
	payload []byte // as stored
	size    int    // with the header
}

func checksum(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:16])
}

func (h *header) appendTo(b []byte) ([]byte, error) {
	text, err := json.Marshal(h)
	b = append(append(b, objectMagic...), objectFormat)
	return append(binary.LittleEndian.AppendUint32(b, uint32(len(text))), text...), err
}

func decodeObject(name string, data []byte) (object, error) {
	if len(data) < preambleBytes || !HasMagic(data) {
		return object{}, corrupt(name, "it has no header")
	}
	if f := data[len(objectMagic)]; f != objectFormat {
		return object{}, fmt.Errorf("object %s has format %d: use a newer version of Balsa", name, f)
	}
	n, rest := binary.LittleEndian.Uint32(data[preambleBytes-4:]), data[preambleBytes:]
	if uint64(n) > uint64(len(rest)) {
		return object{}, corrupt(name, "its header is truncated")
	}
	o := object{name: name, payload: rest[n:], size: len(data)}
	if err := json.Unmarshal(rest[:n], &o.header); err != nil {
		return object{}, corrupt(name, err)
	}
	return o, nil
}

// gzipWriters pools the writers, each of which allocates a megabyte.
var gzipWriters = sync.Pool{New: func() any {
	w, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed)
	return w
}}

// encode returns the bytes of an object with a payload.
func (a *Archive) encode(h header, plain []byte) ([]byte, error) {
	h.Compression, h.Encrypted, h.Bytes = "gzip", a.Encrypt != nil, int64(len(plain))
	h.Key = a.KeyID
	if a.Zstd != nil {
		h.Compression = "zstd"
	}
	data, err := h.appendTo(make([]byte, 0, len(plain)+len(plain)/256+1024))
	if err != nil {
		return nil, err
	}
	if a.Encrypt == nil {
		return a.compress(data, plain), nil
	}
	out := bytes.NewBuffer(data)
	w, err := a.Encrypt(out)
	if err == nil {
		_, err = w.Write(a.compress(make([]byte, 0, cap(data)), plain))
		err = errors.Join(err, w.Close())
	}
	if err != nil {
		return nil, fmt.Errorf("encrypt: %w", err)
	}
	return out.Bytes(), nil
}

func (a *Archive) compress(dst, plain []byte) []byte {
	if a.Zstd != nil {
		return a.Zstd.CompressZstd(dst, plain)
	}
	out, w := bytes.NewBuffer(dst), gzipWriters.Get().(*gzip.Writer)
	defer gzipWriters.Put(w)
	w.Reset(out)
	w.Write(plain) // a bytes.Buffer never fails
	w.Close()
	return out.Bytes()
}

// plain decrypts and decompresses an object's payload.
func (a *Archive) plain(o object) ([]byte, error) {
	if o.Bytes < 0 || o.Bytes > payloadBytesMax {
		return nil, corrupt(o.name, "its payload is too large")
	}
	packed, err := a.decrypt(o)
	if err != nil {
		return nil, err
	}
	plain := make([]byte, o.Bytes)
	switch {
	case o.Compression == "gzip":
		var r io.Reader
		r, err = gzip.NewReader(bytes.NewReader(packed))
		if err == nil {
			_, err = io.ReadFull(r, plain)
		}
	case o.Compression == "zstd" && a.Zstd != nil:
		plain, err = a.Zstd.DecompressZstd(plain[:0], packed)
		if err == nil && int64(len(plain)) != o.Bytes {
			err = io.ErrUnexpectedEOF
		}
	default:
		return nil, fmt.Errorf("object %s is compressed with %q: use \"balsa backup\"", o.name, o.Compression)
	}
	if err != nil {
		return nil, corrupt(o.name, err)
	}
	return plain, nil
}

func (a *Archive) decrypt(o object) ([]byte, error) {
	if !o.Encrypted {
		return o.payload, nil
	}
	if a.Decrypt == nil {
		return nil, fmt.Errorf("%w, and no key was given", ErrEncrypted)
	}
	packed := bytes.NewBuffer(make([]byte, 0, len(o.payload)+bytes.MinRead))
	r, err := a.Decrypt(bytes.NewReader(o.payload))
	if err == nil {
		_, err = packed.ReadFrom(r)
	}
	if err != nil {
		return nil, fmt.Errorf("%w, and the key does not decrypt %s: %w", ErrEncrypted, o.name, err)
	}
	return packed.Bytes(), nil
}

// HasMagic reports whether data starts like an object of an archive.
func HasMagic(data []byte) bool { return bytes.HasPrefix(data, []byte(objectMagic)) }
