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

// Restore replaces the state with a snapshot, which it reads to EOF. After an error the store is unchanged.
//
// Restore validates the snapshot, and rejects any state that commands could not have produced. It also rejects a
// snapshot that is older than the store, because revisions never decrease. It wraps the errors of the reader. If the
// snapshot is truncated, the error is io.ErrUnexpectedEOF.
//
// Restore must not run concurrently with Apply. Reads continue meanwhile, and see the old state until the new one is
// complete. Reads and snapshots that started earlier see the old state until they finish. So memory must hold both
// states, unless the store is empty, as it is when a member starts.
func (s *Store) Restore(r io.Reader) error {
	if s.disk != nil {
		return s.restoreOnDisk(r, 0, 0)
	}
	restored, err := readSnapshot(r, nil)
	if err != nil {
		return fmt.Errorf("kv: restore snapshot: %w", err)
	}
	if err := s.checkRestore(&restored); err != nil {
		return err
	}
	s.replace(restored)
	return nil
}

// checkRestore rejects a state that is older than s. Only the apply goroutine calls it, so it needs no lock.
func (s *state) checkRestore(restored *state) error {
	if restored.current < s.current || restored.compacted < s.compacted || restored.leases.granted < s.leases.granted ||
		restored.alarms.requests < s.alarms.requests || restored.authRevision() < s.authRevision() {
		return fmt.Errorf("kv: restore snapshot: the snapshot (%v) is behind the store (%v): to roll back, restore "+
			"it into an empty store", restored, s)
	}
	return nil
}

// replace replaces the state as a whole.
func (s *Store) replace(restored state) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state = restored
	s.makeVisible()
	s.gauges.update(&s.state)
	s.notify()
}

// String describes the state's revisions and counters.
func (s *state) String() string {
	return fmt.Sprintf("revision %d, compacted at %d, after %d leases, %d alarm requests and %d auth changes",
		s.current, s.compacted, s.leases.granted, s.alarms.requests, s.authRevision())
}

// readSnapshot reads a snapshot, and checks that no data follows it. If disk is not nil, the keys are written to it.
func readSnapshot(r io.Reader, disk *diskLoader) (state, error) {
	b := blockReader{r: bufio.NewReaderSize(r, keysBlockBytes)}
	l := loader{state: newState(), missingLeases: map[int64]struct{}{}, disk: disk}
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
	if disk != nil {
		return l.state, cmp.Or(b.expectEOF(), disk.finish(&l.state))
	}
	l.keys.finishLoad()
	if err := l.makeChangeLog(); err != nil {
		return state{}, err
	}
	return l.state, b.expectEOF()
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

// loader builds a state from the payloads of blocks. It accepts only a state that commands could have produced.
type loader struct {
	state
	chain         *chain // the key whose versions are being read; nil between keys
	key           []byte // the bytes of the last key
	keyCount      uint64
	count         uint64             // how many versions were read
	recorded      int                // how many of them belong in the change log: see isRecorded
	missingLeases map[int64]struct{} // leases that versions refer to, but that do not exist
	disk          *diskLoader        // nil: the keys go into memory
}

func (l *loader) revisions(d *decoder) {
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

func (l *loader) membersBlock(d *decoder) {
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
func (l *loader) peerURLs(d *decoder) {
	last := uint64(0)
	n := d.count(3)
	if n == 0 {
		d.fail("it has no members")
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
func (l *loader) versions(d *decoder) {
	for len(d.rest) > 0 {
		if l.chain == nil {
			l.startKey(d)
		}
		v, last := l.version(d)
		if d.err != nil {
			return
		}
		l.attach(d, &v, last)
		l.count++
		if l.disk != nil {
			l.loadOnDisk(d, v, last)
			continue
		}
		l.chain.push(v)
		l.bytes += v.bytes()
		if l.isRecorded(&v) {
			l.recorded++
		}
		if last {
			l.chain = nil
		}
	}
}

func (l *loader) startKey(d *decoder) {
	shared, rest := d.uvarint(), d.bytes()
	if d.err == nil && shared > uint64(len(l.key)) {
		d.fail("a key shares %d bytes with the previous key, which has only %d", shared, len(l.key))
	}
	if d.err != nil {
		return
	}
	// If the rest after the shared part is not greater, the key is not greater either.
	if bytes.Compare(rest, l.key[shared:]) <= 0 {
		d.fail("key %q%q comes after key %q", l.key[:shared], rest, l.key)
		return
	}
	l.key = append(l.key[:shared], rest...)
	l.chain = &chain{key: string(l.key)}
	l.keyCount++
	if l.disk == nil {
		l.keys.load(l.chain)
		l.bytes += chainBytes + int64(len(l.key))
	}
}

// version reads the next version of l.chain, and reports whether it is the key's last one.
func (l *loader) version(d *decoder) (v version, last bool) {
	flags := d.flags(versionFlags)
	if d.err != nil {
		return version{}, false
	}
	tombstone := flags&versionTombstone != 0
	previous := &l.chain.latest // zero before the first
	step, sub := d.uvarint(), d.uvarint()
	if step > uint64(l.current-previous.mod) || sub > math.MaxInt32 {
		d.fail("a version of %q is %d revisions after %d, change %d: that is out of range",
			l.chain.key, step, previous.mod, sub)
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
			d.fail("a version of %q has an invalid lease", l.chain.key)
		}
	}
	if !tombstone {
		if v.value = d.bytes(); l.disk == nil || !l.disk.isSorted { // a bulk load copies it at once
			v.value = bytes.Clone(v.value)
		}
	}
	l.check(d, &v)
	return v, flags&versionLast != 0
}

// createdBefore reads the create revision and the version number of a key whose earlier versions were compacted.
func (l *loader) createdBefore(d *decoder, v *version) {
	before, number := d.uvarint(), d.uvarint()
	switch {
	case d.err != nil:
		return
	case v.tombstone() || l.chain.latest.mod != 0 || v.mod > l.compacted:
		d.fail("a version of %q is marked as created earlier, which only the first version after a compaction can be",
			l.chain.key)
	case before > uint64(v.mod)-2 || number < 2 || number > numberMax:
		d.fail("version %d of %q is created %d revisions before %d: that is out of range",
			number, l.chain.key, before, v.mod)
	}
	v.create, v.number = v.mod-int64(before), int64(number)
}

// check checks that the version can follow the latest of l.chain.
func (l *loader) check(d *decoder, v *version) {
	previous := &l.chain.latest
	switch first := previous.mod == 0; {
	case d.err != nil:
	case v.mod < 2:
		d.fail("%q has a version at revision %d, which has no changes", l.chain.key, v.mod)
	case !first && !previous.before(v.position()):
		d.fail("%q has versions at %v and then %v", l.chain.key, previous.position(), v.position())
	case !first && v.mod <= l.compacted:
		d.fail("%q has more than one version at %v, of which the compaction at %d would have left one",
			l.chain.key, v.position(), l.compacted)
	case v.tombstone() && first && v.mod != l.compacted, v.tombstone() && !first && previous.tombstone():
		d.fail("%q is deleted at %v but did not exist", l.chain.key, v.position())
	}
}

func (l *loader) end(d *decoder) {
	keys, versions := d.uvarint(), d.uvarint()
	switch {
	case d.err != nil:
	case l.chain != nil:
		d.fail("the versions of %q do not end", l.chain.key)
	case keys != l.keyCount || versions != l.count:
		d.fail("expected %d versions of %d keys, found %d of %d", versions, keys, l.count, l.keyCount)
	}
}

// isRecorded reports whether the version is in the change log of a fully trimmed store.
func (l *loader) isRecorded(v *version) bool {
	return v.mod >= l.compacted
}

// makeChangeLog rebuilds the change log from the keys' versions, ordered by revision and sub-revision. It fails if a
// revision or a sub-revision is missing.
func (l *loader) makeChangeLog() error {
	floor := max(l.compacted, 1) // revision 1 has no changes
	revisions := l.current - floor
	if revisions > int64(l.recorded) {
		return fmt.Errorf("it has %d changes for the %d revisions from %d to %d",
			l.recorded, revisions, floor, l.current)
	}
	// starts[i] is where the changes of revision floor+i start. Those of floor itself are what the compaction has
	// left, in any order.
	starts := make([]int, revisions+2)
	l.eachRecorded(func(_ *chain, v *version) bool {
		starts[v.mod-floor+1]++
		return true
	})
	for i := range revisions + 1 {
		if i > 0 && starts[i+1] == 0 {
			return fmt.Errorf("it has no change for revision %d", floor+i)
		}
		starts[i+1] += starts[i]
	}
	l.changes = newChangeLog(l.recorded)
	var err error
	kept := 0
	l.eachRecorded(func(c *chain, v *version) bool {
		i := v.mod - floor
		at := starts[i] + int(v.sub)
		if i == 0 {
			at = kept
			kept++
		}
		if at >= starts[i+1] || l.changes.at(at).chain != nil {
			err = fmt.Errorf("%q is change %d of revision %d, a duplicate or out of range for its %d changes",
				c.key, v.sub, v.mod, starts[i+1]-starts[i])
			return false
		}
		l.changes.set(at, change{revision: v.mod, chain: c})
		return true
	})
	return err
}

func (l *loader) eachRecorded(visit func(*chain, *version) bool) {
	l.keys.ascend("", func(c *chain) bool {
		for v := range c.from(position{mod: l.compacted}) {
			if l.isRecorded(v) && !visit(c, v) {
				return false
			}
		}
		return true
	})
}
