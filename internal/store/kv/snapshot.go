package kv

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"

	"github.com/balsa-raft/balsa/internal/store/auth"
)

// A snapshot is a sequence of checksummed blocks (docs/internals/formats.md has every field):
//
//	"BLSk" format | revisions | members | leases | alarms | keys | keys | ... | peer URLs | auth | history | end
//
//	block = kind, payload length, payload, crc32c
//
// The versions of all keys, sorted by key and then oldest first, form one stream across the keys blocks. The bytes
// depend only on the state, not on trim's progress or on the history of the process.
const (
	snapshotMagic  = "BLSk"
	snapshotFormat = 1
)

// The kinds of blocks, in the order in which they come.
const (
	blockRevisions byte = 1
	blockMembers   byte = 2
	blockLeases    byte = 3 // left out if there has never been one
	blockAlarms    byte = 4 // left out if there has never been one
	blockKeys      byte = 5
	blockPeerURLs  byte = 6 // left out if there are none
	blockAuth      byte = 7 // left out if there has never been an auth command
	blockHistory   byte = 8 // left out if there has never been a restore or a recovery
	blockEnd       byte = 255
)

const (
	blockHeadBytes = 5
	blockSumBytes  = 4
	// keysBlockBytes is the payload size at which a keys block is finished.
	keysBlockBytes = 64 << 10
)

const (
	versionLast uint64 = 1 << iota // of its key
	versionTombstone
	versionCreatedBefore // earlier versions of the key were compacted
	versionLease
	versionFlags = iota
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Snapshot pins the current state and returns a function that writes it: every version of every key back to the last
// compaction, tombstones included, the revisions, the leases, the alarms, the users, and the member attributes. It is
// fast regardless of the state's size. Members with equal state write equal bytes.
//
// Snapshot is called between two calls of Apply. Any goroutine may call write, concurrently with Apply and reads. write
// holds the lock only briefly, never while it calls the writer, and needs memory for a few blocks. Until it returns,
// compactions do not free the pinned versions. So write must be called exactly once; to abandon the snapshot, pass a
// writer that fails. A second call fails. write wraps the errors of the writer.
func (s *Store) Snapshot() (write func(io.Writer) error, err error) {
	return s.snapshot().write, nil
}

// snapshot is a pinned state that is to be written.
type snapshot struct {
	view       view
	members    []MemberAttributes
	leases     leaseTable
	alarms     alarms
	auth       *auth.State
	newHistory *NewHistoryStatus
	versions   []keyedVersion // the slice being written
	values     []byte         // backs the values of versions
	sliceMax   int            // how many versions are read from the disk at a time
	size       int            // the payload of a keys block ends at about this many bytes
}

// keyedVersion is a version with its key.
type keyedVersion struct {
	version
	key  string
	last bool // the key has no later version
}

func (s *Store) snapshot() *snapshot {
	p := &snapshot{sliceMax: versionsPerRead, size: keysBlockBytes}
	p.view = s.beginExclusive(func() {
		p.members = s.visibleMembers()
		p.leases = s.visibleLeases().copy()
		p.alarms = s.visibleAlarms().copy()
		p.auth = s.visibleAuth.Load()
		p.newHistory = s.visibleNewHistory.Load()
	})
	s.mu.RUnlock()
	return p
}

func (p *snapshot) write(w io.Writer) error {
	if !p.view.pinned {
		return errors.New("kv: write snapshot: already written; take a new snapshot")
	}
	defer p.view.unpin()
	b := blockWriter{w: w}
	b.start()
	b.payload = binary.AppendUvarint(b.payload, uint64(p.view.current))
	b.payload = binary.AppendVarint(b.payload, p.view.compacted)
	b.finish(blockRevisions)
	b.payload = binary.AppendUvarint(b.payload, uint64(len(p.members)))
	for i := range p.members {
		b.payload = appendPublish(b.payload, &p.members[i])
	}
	b.finish(blockMembers)
	if !p.leases.empty() {
		b.payload = p.leases.append(b.payload)
		b.finish(blockLeases)
	}
	if p.alarms.requests > 0 {
		b.payload = p.alarms.append(b.payload)
		b.finish(blockAlarms)
	}
	end := p.writeKeys(&b)
	p.writePeerURLs(&b)
	if p.auth != nil {
		b.payload = appendAuthBlock(b.payload, p.auth)
		b.finish(blockAuth)
	}
	if p.newHistory != nil {
		b.payload = appendHistory(b.payload, p.newHistory)
		b.finish(blockHistory)
	}
	b.payload = append(b.payload, end...)
	if b.err = cmp.Or(b.err, p.view.err); b.err == nil {
		b.finish(blockEnd)
	}
	if b.err != nil {
		return fmt.Errorf("kv: write snapshot: %w", b.err)
	}
	return nil
}

// writePeerURLs writes the block with the members that have peer URLs, if there are any.
func (p *snapshot) writePeerURLs(b *blockWriter) {
	n := uint64(0)
	var all []byte
	for i := range p.members {
		if m := &p.members[i]; len(m.PeerURLs) > 0 {
			n++
			all = appendPeerURLs(all, &MemberPeerURLs{m.ID, m.PeerURLs})
		}
	}
	if n > 0 {
		b.payload = append(binary.AppendUvarint(b.payload, n), all...)
		b.finish(blockPeerURLs)
	}
}

// writeKeys writes the keys blocks. It returns the payload of the end block: the numbers of keys and versions.
func (p *snapshot) writeKeys(b *blockWriter) (end []byte) {
	var encoder versionEncoder
	at, more := cursor{}, true
	for more && b.err == nil {
		at, more = p.readVersions(at)
		for i := range p.versions {
			b.payload = encoder.append(b.payload, &p.versions[i])
			if len(b.payload) >= p.size {
				b.finish(blockKeys)
			}
		}
	}
	if len(b.payload) > 0 {
		b.finish(blockKeys)
	}
	return binary.AppendUvarint(binary.AppendUvarint(nil, encoder.keys), encoder.versions)
}

// cursor is where the next slice starts: at the key's first version at or after the position or, if it has none, at the
// next key.
type cursor struct {
	key string
	position
}

// versionEncoder delta-encodes versions for the keys blocks: it omits whatever can be derived from the previous
// version.
type versionEncoder struct {
	key            string  // the last key that was started
	previous       version // the last version of that key; zero before its first
	keys, versions uint64
}

func (e *versionEncoder) append(b []byte, v *keyedVersion) []byte {
	first := e.previous.mod == 0
	if first {
		shared := commonPrefix(e.key, v.key)
		b = binary.AppendUvarint(b, uint64(shared))
		b = appendString(b, v.key[shared:])
		e.key = v.key
		e.keys++
	}
	createdBefore := first && v.number > 1
	b = binary.AppendUvarint(b, flag(v.last, versionLast)|flag(v.tombstone(), versionTombstone)|
		flag(createdBefore, versionCreatedBefore)|flag(v.lease != 0, versionLease))
	b = binary.AppendUvarint(b, uint64(v.mod-e.previous.mod))
	b = binary.AppendUvarint(b, uint64(v.sub))
	if createdBefore {
		b = binary.AppendUvarint(b, uint64(v.mod-v.create))
		b = binary.AppendUvarint(b, uint64(v.number))
	}
	b = appendNonZero(b, v.lease)
	if !v.tombstone() {
		b = appendBytes(b, v.value)
	}
	e.previous = v.version
	if v.last {
		e.previous = version{}
	}
	e.versions++
	return b
}

func commonPrefix(a, b string) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}

// blockWriter writes blocks until the first error, which it records.
type blockWriter struct {
	w       io.Writer
	payload []byte // of the next block
	out     []byte
	sum     uint32 // of everything so far except checksums, so a block is invalid at any other offset or snapshot
	err     error
}

func (b *blockWriter) start() {
	b.out = append(append(b.out, snapshotMagic...), snapshotFormat)
	b.sum = crc32.Update(0, castagnoli, b.out)
}

// finish writes a block with the gathered payload, and empties payload.
func (b *blockWriter) finish(kind byte) {
	if b.err == nil && uint64(len(b.payload)) > math.MaxUint32 {
		b.err = fmt.Errorf("a block of %d bytes overflows its length field", len(b.payload))
	}
	if b.err != nil {
		b.payload = b.payload[:0]
		return
	}
	offset := len(b.out) // not zero for the first block only
	b.out = append(b.out, kind)
	b.out = binary.LittleEndian.AppendUint32(b.out, uint32(len(b.payload)))
	b.out = append(b.out, b.payload...)
	b.sum = crc32.Update(b.sum, castagnoli, b.out[offset:])
	b.out = binary.LittleEndian.AppendUint32(b.out, b.sum)
	_, b.err = b.w.Write(b.out)
	b.out, b.payload = b.out[:0], b.payload[:0]
}
