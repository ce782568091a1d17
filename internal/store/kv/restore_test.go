package kv

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"
)

// restoreFails restores from the reader into a store that has a key. It expects an error and an unchanged store, and
// returns the error.
func restoreFails(t *testing.T, r io.Reader) error {
	t.Helper()
	s := storeOf(put("old", "1"), publish(1, "me"))
	hash, size := s.Hash(), s.Size()
	err := s.Restore(r)
	if err == nil {
		t.Error("it is accepted")
		return errors.New("none")
	}
	if s.Hash() != hash || s.Size() != size || dump(t, s, 0) != "old=1@2.2.1" || len(s.Members()) != 1 {
		t.Errorf("after %q the store has changed", err)
	}
	if r := mustApply(s, put("old", "2")); r.Put.Revision != 3 {
		t.Errorf("after %q the store continues at revision %d", err, r.Put.Revision)
	}
	return err
}

func TestRestoreIsAllOrNothing(t *testing.T) {
	small := goldenBytes(t, snapshotGoldens[1].blocks)
	large := snapshotOf(t, largeStore())
	ends := []int{len(large) - 1, len(large) - 4, len(large) / 2, 1000}
	for n := range small {
		if err := restoreFails(t, bytes.NewReader(small[:n])); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("the first %d bytes of %d: %v", n, len(small), err)
		}
	}
	for _, n := range ends {
		if err := restoreFails(t, bytes.NewReader(large[:n])); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("the first %d bytes of %d: %v", n, len(large), err)
		}
	}
	for _, whole := range [][]byte{small, goldenBytes(t, snapshotGoldens[3].blocks)} {
		for i := range whole {
			for bit := range 8 {
				corrupted := bytes.Clone(whole)
				corrupted[i] ^= 1 << bit
				restoreFails(t, bytes.NewReader(corrupted))
			}
		}
	}
	restoreFails(t, bytes.NewReader(append(bytes.Clone(small), 0)))
	restoreFails(t, io.MultiReader(bytes.NewReader(small), bytes.NewReader(small)))
	broken := errors.New("checksum of the file is wrong")
	for _, n := range append(ends, 0, len(large)) { // the last: after the last byte, instead of io.EOF
		r := io.MultiReader(bytes.NewReader(large[:n]), iotest.ErrReader(broken))
		if err := restoreFails(t, r); !errors.Is(err, broken) {
			t.Errorf("an error of the reader after %d bytes of %d is returned as %v", n, len(large), err)
		}
	}
}

func TestRestoreFromAnyReader(t *testing.T) {
	s := largeStore()
	b := snapshotOf(t, s)
	for name, r := range map[string]io.Reader{
		"one byte": iotest.OneByteReader(bytes.NewReader(b)),
		"half":     iotest.HalfReader(bytes.NewReader(b)),
		"data err": iotest.DataErrReader(bytes.NewReader(b)),
	} {
		again := newStore()
		if err := again.Restore(r); err != nil || again.Hash() != s.Hash() {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestRestoreRejects: snapshots with valid checksums but impossible content are rejected.
func TestRestoreRejects(t *testing.T) {
	// The blocks of a snapshot: a store at revision 5, for example, that is compacted at 3; no members; the end.
	at := func(current, compacted int64) string {
		b := binary.AppendVarint(binary.AppendUvarint(nil, uint64(current)), compacted)
		return block(blockRevisions, fmt.Sprintf("%x", b))
	}
	none := block(blockMembers, "00")
	keys := func(payload string) string { return block(blockKeys, payload) }
	end := func(keys, versions int) string { return block(blockEnd, fmt.Sprintf("%02x%02x", keys, versions)) }
	of := func(current, compacted int64, payload string, count ...int) []string {
		if count == nil {
			count = []int{1, 1}
		}
		return []string{at(current, compacted), none, keys(payload), end(count[0], count[1])}
	}
	// A store with leases, and with one key if key is not empty. The revision fits the number of the key's
	// versions.
	leased := func(leases, key string) []string {
		blocks := []string{at(1, -1), none, block(blockLeases, leases), end(0, 0)}
		if key != "" {
			versions := 1 + strings.Count(key, "01010000")
			blocks = []string{at(1+int64(versions), -1), none, block(blockLeases, leases), keys(key), end(1, versions)}
		}
		return blocks
	}
	alarmed := func(alarms string) []string { return []string{at(1, -1), none, block(blockAlarms, alarms), end(0, 0)} }
	for _, test := range []struct {
		name, want string // an empty want: the snapshot is accepted
		blocks     []string
	}{
		{"put at 2", "", of(2, -1, "000161"+"01020000")},
		{"nothing", "is truncated", nil},
		{"no end", "is truncated", []string{at(1, -1), none}},
		{"no revisions", "kind 2, expected kind 1", []string{none, end(0, 0)}},
		{"no members", "kind 255, expected kind 2", []string{at(1, -1), end(0, 0)}},
		{"members twice", "kind 2, expected kind 255", []string{at(1, -1), none, none, end(0, 0)}},
		{"leases before members", "kind 3, expected kind 2",
			[]string{at(1, -1), block(3, "01000000"), none, end(0, 0)}},
		{"a kind that is unknown", "kind 99, which is unknown", []string{at(1, -1), none, block(99, ""), end(0, 0)}},
		{"a history that is started and due", "invalid history",
			[]string{at(1, -1), none, block(8, "0701"), end(0, 0)}},
		{"alarms after keys", "kind 4, expected kind 255",
			[]string{at(1, -1), none, keys(""), block(4, "0100"), end(0, 0)}},
		{"alarms before leases", "kind 3, expected kind 255",
			[]string{at(1, -1), none, block(4, "0100"), block(3, "01000000"), end(0, 0)}},
		{"an alarm", "", alarmed("0101" + "020101")},
		{"never an alarm", "alarm request count 0 is out of range", alarmed("0000")},
		{"2^62+1 requests for alarms", "out of range", alarmed("818080808080808040" + "00")},
		{"more alarms than requests", "too many alarms: 2 after 1 requests", alarmed("0102" + "020101" + "020201")},
		{"2^40 alarms", "the remaining", alarmed("01" + "808080808020")},
		{"alarms out of order", "comes after alarm 2 of member 1", alarmed("0202" + "040101" + "020101")},
		{"an alarm twice", "comes after alarm 1 of member 1", alarmed("0202" + "020101" + "020101")},
		{"an alarm of type 3", "has invalid causes", alarmed("0101" + "060101")},
		{"an alarm without a cause", "has invalid causes", alarmed("0101" + "020100")},
		{"an alarm with an unknown cause", "has invalid causes", alarmed("0101" + "020104")},
		{"leases after keys", "kind 3, expected kind 255",
			[]string{at(1, -1), none, keys(""), block(3, "01000000"), end(0, 0)}},
		{"leases twice", "kind 3, expected kind 255",
			[]string{at(1, -1), none, block(3, "01000000"), block(3, "01000000"), end(0, 0)}},
		{"a lease that has ended", "", leased("01000000", "")},
		{"never a lease", "neither a lease", leased("00000000", "")},
		{"2^62+1 grants", "out of range", leased("818080808080808040"+"000000", "")},
		{"a lessor without a token", "member 1 with token 0", leased("00010000", "")},
		{"a lessor without a member", "member 0 with token 1", leased("00000100", "")},
		{"2^40 leases", "the remaining", leased("010000"+"808080808020", "")},
		{"a lease that was not granted", "2 after that of the previous lease, 0, with 1 leases",
			leased("01000001"+"020201", "")},
		{"a grant of 2^64-1 more", "previous lease, 1, with 2 leases",
			leased("02000002"+"010201"+"ffffffffffffffffff01"+"0401", "")},
		{"a grant twice", "0 after that of the previous lease, 1", leased("02000002"+"010201"+"000401", "")},
		{"a lease twice", "or duplicated", leased("02000002"+"010201"+"010201", "")},
		{"lease 0 granted", "lease 0 of 1 seconds is out of range", leased("01000001"+"010001", "")},
		{"a lease for no time", "of 0 seconds is out of range", leased("01000001"+"010200", "")},
		{"a lease for too long", "of 9000000001 seconds is out of range", leased("01000001"+"0102"+"81b4c4c321", "")},
		{"a key under a lease", "", leased("01000001"+"010201", "000161"+"0902000200")},
		{"a key under a lease that is not there", "lease 2, which does not exist",
			leased("02000001"+"010201", "000161"+"0902000400")},
		{"a key that was under a lease that has ended", "",
			leased("02000001"+"010201", "000161"+"0802000400"+"01010000")},
		{"an old version with a lease that was never granted", "lease 2, which was never granted: only 0",
			leased("01000001"+"010201", "000161"+"0802000400"+"01010000")},
		{"a key under a lease without leases", "lease 1, which does not exist", of(2, -1, "000161"+"0902000200")},
		{"empty revisions", "truncated or too large", []string{block(blockRevisions, ""), none, end(0, 0)}},
		{"long revisions", "1 bytes follow", []string{block(blockRevisions, "010100"), none, end(0, 0)}},
		{"revision 0", "revision 0 is out of range", []string{at(0, -1), none, end(0, 0)}},
		{"revision of 2^62+1", "out of range", []string{at(numberMax+1, numberMax+1), none, end(0, 0)}},
		{"revision of 2^62, compacted", "", []string{at(numberMax, numberMax), none, end(0, 0)}},
		{"compacted at -2", "invalid compaction revision -2", []string{at(1, -2), none, end(0, 0)}},
		{"compacted in the future", "invalid compaction revision 3", []string{at(2, 3), none, end(0, 0)}},
		{"2^40 members", "the remaining", []string{at(1, -1), block(blockMembers, "808080808020"), end(0, 0)}},
		{"members out of order", "member 1 comes after member 2",
			[]string{at(1, -1), block(blockMembers, "02"+"020000"+"010000"), end(0, 0)}},
		{"a member twice", "member 0 comes after",
			[]string{at(1, -1), block(blockMembers, "02"+"000000"+"000000"), end(0, 0)}},
		{"no peer URLs", "peer URLs is empty", []string{at(1, -1), none, block(blockPeerURLs, "00"), end(0, 0)}},
		{"peer URLs of an unknown member", "member 1 is unknown",
			[]string{at(1, -1), none, block(blockPeerURLs, "01"+"01"+"010161"), end(0, 0)}},
		{"peer URLs that are none", "has no URLs",
			[]string{at(1, -1), block(blockMembers, "01"+"010000"), block(blockPeerURLs, "01"+"0100"+"00"), end(0, 0)}},
		{"peer URLs twice", "comes after member 1", []string{at(1, -1), block(blockMembers, "01"+"010000"),
			block(blockPeerURLs, "02"+"01010161"+"01010161"), end(0, 0)}},
		{"a user", "", []string{at(1, -1), none, block(blockAuth, "02000001"+"016100000200"), end(0, 0)}},
		{"users at revision 0", "revision 0", []string{at(1, -1), none, block(blockAuth, "00000000"), end(0, 0)}},
		{"a user of the future", "has revision 3, ahead of the auth revision 2",
			[]string{at(1, -1), none, block(blockAuth, "02000001"+"016100000300"), end(0, 0)}},
		{"users out of order", "out of order or duplicated",
			[]string{at(1, -1), none, block(blockAuth, "02000002"+"016200000200"+"016100000200"), end(0, 0)}},
		{"a user twice", "duplicate user",
			[]string{at(1, -1), none, block(blockAuth, "02000002"+"016100000200"+"016100000200"), end(0, 0)}},
		{"a user without a name", "longer than 32768",
			[]string{at(1, -1), none, block(blockAuth, "02000001"+"0000000200"), end(0, 0)}},
		{"a role with an empty range", "invalid permission",
			[]string{at(1, -1), none, block(blockAuth, "020001"+"016101"+"0162016100"+"00"), end(0, 0)}},
		{"peer URLs before keys", "kind 5, expected kind 255",
			[]string{at(2, -1), block(blockMembers, "01"+"010000"),
				block(blockPeerURLs, "01"+"01010161"), keys("000161" + "01020000"), end(1, 1)}},
		{"keys miscounted", "expected 1 versions of 2 keys", of(2, -1, "000161"+"01020000", 2, 1)},
		{"versions miscounted", "expected 2 versions of 1 keys", of(2, -1, "000161"+"01020000", 1, 2)},
		{"a key that does not end", `last version of key "a" is missing`, of(2, -1, "000161"+"00020000")},
		{"an empty key", "comes after", of(2, -1, "0000"+"01020000")},
		{"more shared than there is", "shares 1 bytes with the previous key", of(2, -1, "010161"+"01020000")},
		{"keys out of order", "comes after", of(3, -1, "000162"+"01020000"+"000161"+"01030000", 2, 2)},
		{"a key twice", "comes after", of(3, -1, "000161"+"01020000"+"0100"+"01030000", 2, 2)},
		{"less shared than could be", "", of(3, -1, "000161"+"01020000"+"00026162"+"01030000", 2, 2)},
		{"versions out of order", "(sub-revision 1) is followed by revision 2 (sub-revision 0)",
			of(2, -1, "000161"+"00020100"+"01000000", 1, 2)},
		{"a version twice", "(sub-revision 0) is followed by revision 2 (sub-revision 0)",
			of(2, -1, "000161"+"00020000"+"01000000", 1, 2)},
		{"a version after the last revision", "out of range", of(2, -1, "000161"+"01030000")},
		{"a version far after it", "out of range", of(2, -1, "000161"+"00020000"+"01ffffffffffffffffff010000", 1, 2)},
		{"a change number of 2^31", "out of range", of(2, -1, "000161"+"0102808080800800")},
		{"a version at revision 1", "first write has revision 2", of(2, -1, "000161"+"01010000")},
		{"a revision without a change", "revision 4 (sub-revision 0) follows revision 2",
			of(4, -1, "000161"+"00020000"+"00000100"+"01020000", 1, 3)},
		{"too few changes", "at revision 3, but its history ends at revision 2", of(3, -1, "000161"+"01020000")},
		{"far too few changes", "history ends at revision 2", of(numberMax, -1, "000161"+"01020000")},
		{"changes that do not start from 0", "revision 2 (sub-revision 1) follows revision 1",
			of(2, -1, "000161"+"01020100")},
		{"a change twice", "a gap or a duplicate", of(2, -1, "000161"+"01020000"+"000162"+"01020000", 2, 2)},
		{"a value that is cut off", "the remaining", of(2, -1, "000161"+"01020005")},
		{"an unknown flag", "flags 0x10 are unknown", of(2, -1, "000161"+"11020000")},
		{"lease 0", "has an invalid lease", of(2, -1, "000161"+"0902000000")},
		{"a delete with a lease", "has an invalid lease", of(3, -1, "000161"+"00020000"+"0b010002", 1, 2)},
		{"a delete of nothing", "did not exist", of(2, -1, "000161"+"030200")},
		{"a delete of nothing, compacted", "did not exist", of(3, 3, "000161"+"030200")},
		{"a delete at the compaction", "", of(3, 3, "000161"+"030300")},
		{"two deletes at the compaction", "", of(3, 3, "000161"+"030305"+"000162"+"030302", 2, 2)},
		{"a delete after a delete", "did not exist", of(4, -1, "000161"+"00020000"+"020100"+"030100", 1, 3)},
		{"created before, not compacted", "but they are not", of(3, -1, "000161"+"050300010200")},
		{"created before, not first", "but they are not", of(4, 3, "000161"+"00020000"+"050200010200", 1, 2)},
		{"a delete created before", "but they are not", of(3, 3, "000161"+"0703000102")},
		{"created before, version 1", "out of range", of(3, 3, "000161"+"050300010100")},
		{"created at revision 1", "out of range", of(3, 3, "000161"+"050300020200")},
		{"created before all time", "out of range", of(3, 3, "000161"+"050300ffffffffffffffffff010200")},
		{"version 2^63-1", "out of range", of(3, 3, "000161"+"05030001ffffffffffffffff7f00")},
		{"created before", "", of(3, 3, "000161"+"050300010200")},
		{"what a compaction removes", "keeps only one", of(5, 4, "000161"+"00020000"+"00010000"+"01020000", 1, 3)},
	} {
		b := goldenBytes(t, test.blocks)
		if test.want == "" {
			restored(t, b)
			continue
		}
		if err := restoreFails(t, bytes.NewReader(b)); !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v, want one with %q", test.name, err, test.want)
		}
	}
	for _, test := range []struct{ start, want string }{
		{"BLSh\x01", "is not a snapshot"}, {"BLSk\x02", "has format 2"}, {"BLSk\x00", "has format 0"},
	} {
		if err := restoreFails(t, strings.NewReader(test.start)); !strings.Contains(err.Error(), test.want) {
			t.Errorf("%q: %v, want one with %q", test.start, err, test.want)
		}
	}
}

// block returns a block in hex, without its checksum.
func block(kind byte, payload string) string {
	return fmt.Sprintf("%02x%x%s", kind, binary.LittleEndian.AppendUint32(nil, uint32(len(payload)/2)), payload)
}

// TestRestoreBelievesNoLength: a block may claim any length. Restore allocates only for the bytes that arrive.
func TestRestoreBelievesNoLength(t *testing.T) {
	for _, kind := range []byte{blockRevisions, blockKeys, 77} {
		b := append([]byte("BLSk\x01"), kind, 0xff, 0xff, 0xff, 0xff)
		b = append(b, make([]byte, 1<<20)...)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		restoreFails(t, bytes.NewReader(b))
		runtime.ReadMemStats(&after)
		if took := after.TotalAlloc - before.TotalAlloc; took > 8<<20 {
			t.Errorf("a block of kind %d that ends after %d bytes takes %d bytes of memory", kind, len(b), took)
		}
	}
}

// TestRestoreKeepsTheRevision: the latest revision survives a restore, even if no key has it.
func TestRestoreKeepsTheRevision(t *testing.T) {
	s := storeOf(put("a", "1"), put("b", "1"), del("b"), del("a"), compact(5))
	again := restored(t, snapshotOf(t, s))
	if current, compacted := again.Revision(); current != 5 || compacted != 5 {
		t.Errorf("at revision %d, compacted at %d", current, compacted)
	}
	if err := again.Raise(1); err != nil || storedPositions(t, again) != "" { // the tombstone of a is gone too
		t.Fatal(err, storedPositions(t, again))
	}
	again = restored(t, snapshotOf(t, again))
	if r := mustApply(again, put("a", "2")); r.Put.Revision != 7 {
		t.Errorf("a put after the restore has revision %d", r.Put.Revision)
	}
	if _, err := again.Range(RangeRequest{Key: b("a"), Revision: 4}); err != ErrCompacted {
		t.Errorf("a read before the compaction: %v", err)
	}
}

// TestRestoreDoesNotGoBack: a snapshot that is older than the store's state is rejected, because it would roll back
// what clients have seen.
func TestRestoreDoesNotGoBack(t *testing.T) {
	s := storeOf(put("a", "1"), put("a", "2"))
	first := snapshotOf(t, s)
	mustApply(s, publish(1, "me"))
	same := snapshotOf(t, s)
	if err := s.Restore(bytes.NewReader(first)); err != nil { // the revision has not changed since
		t.Error(err)
	}
	if err := s.Restore(bytes.NewReader(same)); err != nil || len(s.Members()) != 1 {
		t.Error(err, s.Members())
	}
	mustApply(s, compact(2))
	if err := s.Restore(bytes.NewReader(same)); err == nil {
		t.Error("it takes back a compaction")
	}
	compacted := snapshotOf(t, s)
	mustApply(s, put("a", "3"))
	mustApply(s, grant(1, 1))
	leased := snapshotOf(t, s)
	mustApply(s, grant(2, 1))
	hash := s.Hash()
	for _, old := range [][]byte{first, same, compacted, leased} {
		if err := s.Restore(bytes.NewReader(old)); err == nil || s.Hash() != hash {
			t.Errorf("an older snapshot: %v", err)
		}
	}
}

// TestRestoreUnderReads: a read in flight and a pinned snapshot see the old state until they finish, although the
// restored state is compacted and changed meanwhile.
func TestRestoreUnderReads(t *testing.T) {
	s := largeStore()
	want, old := dump(t, s, 0), snapshotOf(t, s)
	write, err := s.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	other := largeStore()
	mustApply(other, del("\x00", "\x00"))
	mustApply(other, put("new", ""))
	mustApply(other, compact(other.current))
	next := snapshotOf(t, other)

	v := s.begin()
	visited := 0
	var kvs []KeyValue
	v.scan([]byte{0}, []byte{0}, v.current, true, func(key string, ver *version) bool {
		if visited++; visited == 10 { // a scan of the disk holds no lock
			if err := s.Restore(bytes.NewReader(next)); err != nil {
				t.Error(err)
			}
			mustApply(s, put("hot", "newer"))
			mustApply(s, compact(s.current))
		}
		kvs = append(kvs, ver.keyValue([]byte(key)))
		return true
	})
	v.end()
	if kvsString(kvs) != want {
		t.Error("a read in flight does not see the old state")
	}
	if got := dump(t, s, 0); !strings.HasPrefix(got, "hot=newer@") || !strings.Contains(got, " new=@") {
		t.Errorf("a new read sees %s", got)
	}
	var out bytes.Buffer
	if err := write(&out); err != nil || !bytes.Equal(out.Bytes(), old) {
		t.Errorf("the snapshot from before does not have the old state: %v", err)
	}
	if len(s.pins.set) > 0 {
		t.Errorf("pins are left: %v", s.pins.set)
	}
}

// fixChecksums recomputes the checksum of every block of b, as far as b consists of blocks.
func fixChecksums(b []byte) {
	const start = len(snapshotMagic) + 1
	if len(b) < start {
		return
	}
	crc := crc32.Checksum(b[:start], castagnoli)
	for b = b[start:]; len(b) >= blockHeadBytes+blockSumBytes; {
		n := uint64(binary.LittleEndian.Uint32(b[1:])) + blockHeadBytes
		if n > uint64(len(b)-blockSumBytes) {
			return
		}
		crc = crc32.Update(crc, castagnoli, b[:n])
		binary.LittleEndian.PutUint32(b[n:], crc)
		b = b[n+blockSumBytes:]
	}
}

// FuzzRestore: nothing makes Restore panic, and each snapshot that it accepts gives a well-formed store.
func FuzzRestore(f *testing.F) {
	for _, g := range snapshotGoldens {
		f.Add(goldenBytes(f, g.blocks))
	}
	g := storeOf(put("a", "1"), put("ab", "1"), put("a", "2"), del("ab"), put("ab", "3"), txn(TxnRequest{Success: []Op{
		putOp("b", "1"), putOp("a", "3")}}), publish(3, "x", "y"), compact(4))
	f.Add(snapshotOf(f, g))
	f.Add(snapshotOf(f,
		storeOf(grant(1, 2), grant(3, 4), putLeased(1, "a"), putLeased(3, "a"), putLeased(3, "b"), revoke(1),
			claimLessor(5, 6, 0), raise(AlarmCorrupt, 7), quotaRaises(300))))
	f.Fuzz(func(t *testing.T, b []byte) {
		b = bytes.Clone(b)
		fixChecksums(b)
		s := newStore()
		if err := s.Restore(bytes.NewReader(b)); err != nil {
			if empty := newStore(); s.Hash() != empty.Hash() || s.Size() != 0 {
				t.Fatalf("%v, and the store is not empty", err)
			}
			return
		}
		wellFormed(t, s)
		first := snapshotOf(t, s)
		again := restored(t, first)
		if again.Hash() != s.Hash() || !bytes.Equal(snapshotOf(t, again), first) {
			t.Fatal("a snapshot of it has another state")
		}
		disableAuth(t, s)
		disableAuth(t, again)
		for _, a := range s.Alarms() {
			mustApply(s, disarm(a.Type, a.Member))
			mustApply(again, disarm(a.Type, a.Member))
		}
		current := s.current
		for _, c := range []Command{grant(1, 1), putLeased(1, "a"), putLeased(1, "c"), revoke(3), revoke(1),
			put("a", "new"), del("a"), del("\x00", "\x00"), compact(current), put("b", "1"), claimLessor(1, 2, 0),
			compact(current + 2), compact(current + 1)} {
			if got, want := applyOne(s, c), applyOne(again, c); got.Err != want.Err || s.Hash() != again.Hash() {
				t.Fatalf("after %s they differ", show(c))
			}
			wellFormed(t, s)
		}
		for range 3 {
			mustApply(s, del("\x00", "\x00"))
			mustApply(s, put("z", ""))
			mustApply(s, compact(s.current))
			trimAll(s)
		}
		if n := len(storedVersions(t, s)); n > 2 || s.Size() > 1000 {
			t.Fatalf("all is deleted and compacted, and %d versions of %d bytes stay", n, s.Size())
		}
	})
}

// wellFormed checks the invariants of a store.
func wellFormed(t *testing.T, s *Store) {
	t.Helper()
	leasesWellFormed(t, s)
	var size int64
	exists := map[string]int{}
	for _, v := range storedVersions(t, s) {
		size += storedBytes + int64(len(v.key)+len(v.value))
		exists[v.key] = presence(&v.version)
		if v.mod > s.current || v.number < 0 || v.create > v.mod || v.tombstone() != (v.create == 0) ||
			s.current > math.MaxInt64/2+100 {
			t.Fatalf("at revision %d there is %+v", s.current, v)
		}
	}
	keys := 0
	for _, n := range exists {
		keys += n
	}
	if keys != s.Counts().Keys || size != s.Size() {
		t.Fatalf("%d keys of %d bytes, counted as %d of %d", keys, size, s.Counts().Keys, s.Size())
	}
}
