package kv

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
)

// numberMax bounds the revisions and version numbers that are decoded, so that counting on never overflows an int64.
const numberMax = 1 << 62

// readSnapshot reads a snapshot, and checks that no data follows it. It writes the state to an empty disk.
func readSnapshot(r io.Reader, target *diskLoader) (state, error) {
	b := blockReader{r: bufio.NewReaderSize(r, keysBlockBytes)}
	l := newSnapshotLoader(target)
	if err := b.start(); err != nil {
		return state{}, err
	}
	if err := b.expect(blockRevisions, l.revisions); err != nil {
		return state{}, err
	}
	if err := b.expect(blockMembers, l.membersBlock); err != nil {
		return state{}, err
	}
	if err := b.next(); err != nil {
		return state{}, err
	}
	if b.kind == blockLeases {
		if err := errors.Join(b.decode(l.leaseTable), b.next()); err != nil {
			return state{}, err
		}
	}
	if b.kind == blockAlarms {
		if err := errors.Join(b.decode(l.alarmsBlock), b.next()); err != nil {
			return state{}, err
		}
	}
	for b.kind == blockKeys {
		if err := b.decode(l.versions); err != nil {
			return state{}, err
		}
		if err := b.next(); err != nil {
			return state{}, err
		}
	}
	if b.kind == blockPeerURLs {
		if err := errors.Join(b.decode(l.peerURLs), b.next()); err != nil {
			return state{}, err
		}
	}
	if b.kind == blockAuth {
		if err := errors.Join(b.decode(l.authBlock), b.next()); err != nil {
			return state{}, err
		}
	}
	if b.kind == blockHistory {
		if err := errors.Join(b.decode(l.historyBlock), b.next()); err != nil {
			return state{}, err
		}
	}
	if err := b.decodeAs(blockEnd, l.end); err != nil {
		return state{}, err
	}
	return l.state, cmp.Or(b.expectEOF(), target.finish(&l.state))
}

// blockReader reads blocks and checks their checksums.
type blockReader struct {
	r       *bufio.Reader
	sum     uint32 // see blockWriter
	n       int    // how many blocks were read
	kind    byte   // of the last block
	payload []byte // of the last block; valid until the next
}

func (b *blockReader) start() error {
	head := make([]byte, len(snapshotMagic)+1)
	if err := b.readFull(head); err != nil {
		return err
	}
	if string(head[:len(snapshotMagic)]) != snapshotMagic {
		return fmt.Errorf("it starts with %q instead of %q: it is not a snapshot of a key-value store",
			head[:len(snapshotMagic)], snapshotMagic)
	}
	if format := head[len(snapshotMagic)]; format != snapshotFormat {
		return fmt.Errorf("it has format %d, this version of Balsa reads format %d: use a version that reads both",
			format, snapshotFormat)
	}
	b.sum = crc32.Update(0, castagnoli, head)
	return nil
}

// readFull fills p. The snapshot cannot end here, so EOF is an error.
func (b *blockReader) readFull(p []byte) error {
	_, err := io.ReadFull(b.r, p)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("it is truncated after %d blocks: %w", b.n, io.ErrUnexpectedEOF)
	}
	return err
}

// next reads a block.
func (b *blockReader) next() error {
	var head [blockHeadBytes]byte
	if err := b.readFull(head[:]); err != nil {
		return err
	}
	if err := b.readPayload(int64(binary.LittleEndian.Uint32(head[1:]))); err != nil {
		return err
	}
	b.sum = crc32.Update(b.sum, castagnoli, head[:])
	b.sum = crc32.Update(b.sum, castagnoli, b.payload)
	var sum [blockSumBytes]byte
	if err := b.readFull(sum[:]); err != nil {
		return err
	}
	//mutant:false kv-snapshot-checksum-ignored
	if got := binary.LittleEndian.Uint32(sum[:]); got != b.sum {
		return fmt.Errorf("checksum mismatch in block %d (stored %08x, computed %08x): it is corrupt; use another copy",
			b.n, got, b.sum)
	}
	b.n++
	b.kind = head[0]
	return nil
}

// readPayload grows the buffer as the bytes arrive, because the length may be corrupt.
func (b *blockReader) readPayload(n int64) error {
	b.payload = b.payload[:0]
	for n > 0 {
		have := len(b.payload)
		step := int(min(n, max(keysBlockBytes, int64(have))))
		b.payload = append(b.payload, make([]byte, step)...)
		if err := b.readFull(b.payload[have:]); err != nil {
			return err
		}
		n -= int64(step)
	}
	return nil
}

// expect reads a block, which must be of the given kind, and decodes it.
func (b *blockReader) expect(kind byte, decode func(*decoder)) error {
	if err := b.next(); err != nil {
		return err
	}
	return b.decodeAs(kind, decode)
}

func (b *blockReader) decodeAs(kind byte, decode func(*decoder)) error {
	switch b.kind {
	case kind:
		return b.decode(decode)
	case blockRevisions, blockMembers, blockLeases, blockAlarms, blockKeys, blockPeerURLs, blockAuth, blockHistory,
		blockEnd:
		return fmt.Errorf("its block %d is of kind %d, expected kind %d", b.n-1, b.kind, kind)
	}
	return fmt.Errorf("its block %d is of kind %d, which is unknown: a newer version of Balsa wrote it; use that one",
		b.n-1, b.kind)
}

// decode decodes all of the block.
func (b *blockReader) decode(decode func(*decoder)) error {
	d := decoder{rest: b.payload}
	decode(&d)
	if d.err == nil && len(d.rest) > 0 {
		d.fail("%d bytes follow its end", len(d.rest))
	}
	if d.err != nil {
		return fmt.Errorf("its block %d, of kind %d: %w", b.n-1, b.kind, d.err)
	}
	return nil
}

// expectEOF checks that no data follows. A reader that verifies its own input may report an error only here.
func (b *blockReader) expectEOF() error {
	switch _, err := b.r.ReadByte(); {
	case err == nil:
		return errors.New("bytes follow its end")
	case !errors.Is(err, io.EOF):
		return err
	}
	return nil
}

// snapshotLoader builds a state from the payloads of blocks, and writes its keys to a disk. It accepts only a state
// that commands could have produced.
type snapshotLoader struct {
	state
	target *diskLoader
	// latestOnly drops each key's history: see SalvageSnapshot.
	latestOnly bool

	key      string  // the last key that was started
	previous version // the last version of key that was read; zero before its first, and after its last
	isInKey  bool    // the last version of key has not been read yet

	keysRead, versionsRead uint64             // for the end block
	missingLeases          map[int64]struct{} // leases that versions refer to, but that do not exist
}

func newSnapshotLoader(target *diskLoader) *snapshotLoader {
	return &snapshotLoader{state: newState(), target: target, missingLeases: map[int64]struct{}{}}
}

func (l *snapshotLoader) revisions(d *decoder) {
	current := d.uvarint()
	l.compacted = d.varint()
	switch {
	case d.err != nil:
	case current < 1 || current > numberMax:
		d.fail("revision %d is out of range", current)
	case l.compacted < -1 || l.compacted > int64(current):
		d.fail("revision %d has invalid compaction revision %d", current, l.compacted)
	}
	l.current = int64(current)
}

func (l *snapshotLoader) membersBlock(d *decoder) {
	last := uint64(0)
	for i := range d.count(3) {
		m := d.publish()
		if d.err != nil {
			return
		}
		if i > 0 && m.ID <= last {
			d.fail("member %x comes after member %x", m.ID, last)
			return
		}
		last = m.ID
		l.members[m.ID] = *m
	}
}

// peerURLs reads the block with the members that have peer URLs. All of them are in the members block, too.
func (l *snapshotLoader) peerURLs(d *decoder) {
	last := uint64(0)
	n := d.count(3)
	if n == 0 {
		d.fail("the list of members with peer URLs is empty")
	}
	for i := range n {
		p := d.peerURLs()
		m, ok := l.members[p.ID]
		switch {
		case d.err != nil:
			return
		case !ok || len(p.URLs) == 0 || i > 0 && p.ID <= last:
			d.fail("member %x is unknown, has no URLs or comes after member %x", p.ID, last)
			return
		}
		last, m.PeerURLs = p.ID, p.URLs
		l.members[p.ID] = m
	}
}

// versions reads a keys block.
func (l *snapshotLoader) versions(d *decoder) {
	for len(d.rest) > 0 {
		if !l.isInKey {
			l.startKey(d)
		}
		v, last := l.version(d)
		if d.err != nil {
			return
		}
		l.checkLease(d, &v, last)
		l.versionsRead++
		if err := l.write(&v, last); err != nil && d.err == nil {
			d.err = err
		}
		if l.previous = v; last {
			l.previous, l.isInKey = version{}, false
		}
	}
}

// write writes the next version of l.key.
func (l *snapshotLoader) write(v *version, last bool) error {
	change := keyChange{key: l.key, now: *v, before: l.previous}
	if l.latestOnly {
		if !last || v.tombstone() && v.mod < l.current {
			return nil
		}
		change.before = version{}
	}
	if last {
		l.keyCount += presence(v)
	}
	stored := change.toDiskChange()
	l.bytes += stored.Now.Bytes(len(l.key))
	return l.target.add(stored)
}

func (l *snapshotLoader) startKey(d *decoder) {
	shared, rest := d.uvarint(), d.bytes()
	if d.err == nil && shared > uint64(len(l.key)) {
		d.fail("a key shares %d bytes with the previous key, which has only %d", shared, len(l.key))
	}
	if d.err != nil {
		return
	}
	// If the rest after the shared part is not greater, the key is not greater either.
	if string(rest) <= l.key[shared:] {
		d.fail("the keys are out of order: %q comes after %q", l.key[:shared]+string(rest), l.key)
		return
	}
	l.key, l.isInKey = l.key[:shared]+string(rest), true
	l.keysRead++
}

// version reads the next version of l.key, and reports whether it is the key's last one.
func (l *snapshotLoader) version(d *decoder) (v version, last bool) {
	flags := d.flags(versionFlags)
	if d.err != nil {
		return version{}, false
	}
	tombstone := flags&versionTombstone != 0
	previous := &l.previous // zero before the first
	step, sub := d.uvarint(), d.uvarint()
	if step > uint64(l.current-previous.mod) || sub > math.MaxInt32 {
		d.fail("a version of key %q is out of range: it is %d revisions after revision %d, at sub-revision %d, "+
			"in a store at revision %d", l.key, step, previous.mod, sub, l.current)
		return version{}, false
	}
	v.mod, v.sub = previous.mod+int64(step), int32(sub)
	switch {
	case tombstone:
	case previous.tombstone():
		v.create, v.number = v.mod, 1
	default:
		v.create, v.number = previous.create, previous.number+1
	}
	if flags&versionCreatedBefore != 0 {
		l.createdBefore(d, &v)
	}
	if flags&versionLease != 0 {
		if v.lease = d.varint(); v.lease == 0 || tombstone {
			d.fail("a version of key %q has an invalid lease", l.key)
		}
	}
	if !tombstone {
		if v.value = d.bytes(); !l.target.isSorted { // a bulk load copies it at once
			v.value = bytes.Clone(v.value)
		}
	}
	l.check(d, &v)
	return v, flags&versionLast != 0
}

// createdBefore reads the create revision and the version number of a key whose earlier versions were compacted.
func (l *snapshotLoader) createdBefore(d *decoder, v *version) {
	before, number := d.uvarint(), d.uvarint()
	switch {
	case d.err != nil:
		return
	case v.tombstone() || l.previous.mod != 0 || v.mod > l.compacted:
		d.fail("a version of key %q says that the key's earlier versions are compacted, but they are not",
			l.key)
	case before > uint64(v.mod)-2 || number < 2 || number > numberMax:
		d.fail("version %d of key %q was created %d revisions before revision %d: that is out of range",
			number, l.key, before, v.mod)
	}
	v.create, v.number = v.mod-int64(before), int64(number)
}

// check checks that the version can follow l.previous.
func (l *snapshotLoader) check(d *decoder, v *version) {
	previous := &l.previous
	switch first := previous.mod == 0; {
	case d.err != nil:
	case v.mod < 2:
		d.fail("key %q has a version at revision %d, but the first write has revision 2", l.key, v.mod)
	case !first && !previous.before(v.position()):
		d.fail("the versions of key %q are out of order: %v is followed by %v",
			l.key, previous.position(), v.position())
	case !first && v.mod <= l.compacted:
		d.fail("key %q has several versions up to revision %d, but the compaction at that revision keeps only one",
			l.key, l.compacted)
	case v.tombstone() && first && v.mod != l.compacted, v.tombstone() && !first && previous.tombstone():
		d.fail("key %q is deleted at %v, but did not exist", l.key, v.position())
	}
}

func (l *snapshotLoader) end(d *decoder) {
	keys, versions := d.uvarint(), d.uvarint()
	switch {
	case d.err != nil:
	case l.isInKey:
		d.fail("the last version of key %q is missing", l.key)
	case keys != l.keysRead || versions != l.versionsRead:
		d.fail("expected %d versions of %d keys, found %d of %d", versions, keys, l.versionsRead, l.keysRead)
	}
}
