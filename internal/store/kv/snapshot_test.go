package kv

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/store/auth"
)

func publish(id uint64, name string, urls ...string) Command {
	return Command{Publish: &MemberAttributes{ID: id, Name: name, ClientURLs: urls}}
}

func peerURLs(id uint64, urls ...string) Command {
	return Command{PeerURLs: &MemberPeerURLs{ID: id, URLs: urls}}
}

// snapshotOf returns the bytes of a snapshot of the store.
func snapshotOf(t testing.TB, s *Store) []byte {
	t.Helper()
	write, err := s.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if err := write(&out); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// restored returns a new store with the state of a snapshot.
func restored(t testing.TB, snapshot []byte) *Store {
	t.Helper()
	s := newStore()
	if err := s.Restore(bytes.NewReader(snapshot)); err != nil {
		t.Fatalf("%v\n%x", err, snapshot)
	}
	return s
}

// snapshotGoldens are stores with the blocks of their snapshots. Files on disk have these bytes: a new format may
// come, but this format must never change.
var snapshotGoldens = []struct {
	name   string
	log    []Command
	blocks []string // without checksums
}{
	{"empty", nil, []string{
		"01 02000000" + "01 01",
		"02 01000000" + "00",
		"ff 02000000" + "00 00",
	}},
	{"all", []Command{
		publish(7, "n", "u", "v"), publish(300, ""),
		put("gone", "x"), put("aa", "1"), // 2, 3
		txn(TxnRequest{Success: []Op{putOp("ab", "1"), putOp("c", ""), putOp("d", "1")}}), // 4
		put("aa", "2"), put("aa", "3"), del("gone"), put("gone", "y"), del("gone"), // 5 to 9
		txn(TxnRequest{Success: []Op{deleteOp("d"), putOp("e", ""), putOp("e", "2")}}), // 10
		put("aa", "4"), del("ab"), put("ab", "new"), put("c", "5"), put("ab", "newer"), del("e"), // 11 to 16
		compact(10),
	}, []string{
		"01 02000000" + "10 14",
		"02 0d000000" + "02" + "07 016e 02 0175 0176" + "ac02 00 00",
		"05 4a000000" +
			"00 026161" + "04 06 00 03 03 0133" + "01 05 00 0134" + // aa: created at 3, version 3 at 6; 11
			// ab: 4, 12, 13, 15
			"01 0162" + "00 04 00 0131" + "02 08 00" + "00 01 00 036e6577" + "01 02 00 056e65776572" +
			"00 0163" + "00 04 01 00" + "01 0a 00 0135" + // c: 4, 14
			"00 0164" + "03 0a 00" + // d: deleted at 10
			"00 0165" + "04 0a 02 00 02 0132" + "03 06 00", // e: version 2 at 10, where it was created; deleted at 16
		"ff 02000000" + "05 0b",
	}},
	{"peer URLs", []Command{
		peerURLs(9, "forgotten"), peerURLs(7, "p", "q"), peerURLs(300, "r"), publish(7, "n", "u"), peerURLs(8, "s"),
		peerURLs(8),
		{Forget: &ForgetMember{ID: 9}},
	}, []string{
		"01 02000000" + "01 01",
		"02 0e000000" + "03" + "07 016e 01 0175" + "08 00 00" + "ac02 00 00",
		"06 0c000000" + "02" + "07 02 0170 0171" + "ac02 01 0172",
		"ff 02000000" + "00 00",
	}},
	{"leases", []Command{
		grant(300, 60), grant(-1, 1), grant(4, 5), putLeased(300, "a"), putLeased(4, "b"), put("b", ""), revoke(4),
		claimLessor(7, 300, 0),
	}, []string{
		"01 02000000" + "04 01",
		"02 01000000" + "00",
		"03 0c000000" + "03 07 ac02" + "02" + "01 d804 3c" + "01 01 01",
		"05 15000000" + "00 0161" + "09 02 00 d804 00" + "00 0162" + "08 03 00 08 00" + "01 01 00 00",
		"ff 02000000" + "02 03",
	}},
	{"alarms",
		[]Command{raise(AlarmCorrupt, 1), raise(AlarmNoSpace, 300), quotaRaises(300), quotaRaises(2),
			disarm(AlarmCorrupt, 1)},
		[]string{
			"01 02000000" + "01 01",
			"02 01000000" + "00",
			"04 09000000" + "05 02" + "02 02 02" + "02 ac02 03",
			"ff 02000000" + "00 00",
		}},
	{"an alarm that has ended", []Command{disarm(AlarmNoSpace, 1)}, []string{
		"01 02000000" + "01 01",
		"02 01000000" + "00",
		"04 02000000" + "01 00",
		"ff 02000000" + "00 00",
	}},
	{"users", []Command{
		authChange(auth.Change{Op: auth.UserAdd, User: "root", Hash: b("h")}), // 2
		authChange(auth.Change{Op: auth.UserGrantRole, User: "root", Role: "root"}),
		authChange(auth.Change{Op: auth.RoleAdd, Role: "s"}), authChange(auth.Change{Op: auth.RoleAdd, Role: "r"}),
		authChange(auth.Change{Op: auth.RoleGrantPermission, Role: "r", // 6
			Permission: auth.Permission{Key: "a", RangeEnd: "b", Access: auth.ReadWrite}}),
		authChange(auth.Change{Op: auth.SetTokenKey, Key: b("k")}),
		authChange(auth.Change{Op: auth.Enable}),
		asUser(auth.Root, authChange(auth.Change{Op: auth.UserAdd, User: "ann", NoPassword: true})), // 7
	}, []string{
		"01 02000000" + "01 01",
		"02 01000000" + "00",
		"07 28000000" + "07 03 016b" + "02" + "0172 01 0161 0162 04" + "0173 00" +
			"02" + "03616e6e 01 00 07 00" + "04726f6f74 00 0168 02 01 04726f6f74",
		"ff 02000000" + "00 00",
	}},
	{"a change of users that changes nothing", []Command{authChange(auth.Change{Op: auth.Disable})}, []string{
		"01 02000000" + "01 01",
		"02 01000000" + "00",
		"07 04000000" + "01 00 00 00",
		"ff 02000000" + "00 00",
	}},
	{"a lessor", []Command{claimLessor(1, 2, 0)}, []string{
		"01 02000000" + "01 01",
		"02 01000000" + "00",
		"03 04000000" + "00 01 02 00",
		"ff 02000000" + "00 00",
	}},
}

// goldenBytes returns the blocks with their checksums.
func goldenBytes(t testing.TB, blocks []string) []byte {
	t.Helper()
	b := []byte("BLSk\x01")
	summed := slices.Clone(b)
	for _, text := range blocks {
		block, err := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
		if err != nil {
			t.Fatal(err)
		}
		b, summed = append(b, block...), append(summed, block...)
		b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(summed, castagnoli))
	}
	return b
}

func TestSnapshotGolden(t *testing.T) {
	for _, g := range snapshotGoldens {
		s := storeOf(g.log...)
		want := goldenBytes(t, g.blocks)
		if got := snapshotOf(t, s); !bytes.Equal(got, want) {
			t.Errorf("%s: written as\n%x, want\n%x", g.name, got, want)
			continue
		}
		if again := restored(t, want); again.Hash() != s.Hash() || !bytes.Equal(snapshotOf(t, again), want) ||
			!reflect.DeepEqual(again.Members(), s.Members()) || leasesOf(again) != leasesOf(s) {
			t.Errorf("%s: the store that was restored differs", g.name)
		}
	}
}

// writerFunc is a function as an io.Writer.
type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }

// TestSnapshotAgainstModel takes a snapshot at a random index of a random log. It writes the snapshot in the smallest
// possible pieces while the log continues, restores it, and applies the rest of the log to the restored store. The
// restored state must be the state at that index, even in its size, and must then give the same responses.
func TestSnapshotAgainstModel(t *testing.T) {
	long.Sweep(t)
	for seed := range int64(40) {
		snapshotAgainstModel(t, seed)
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

func (g *generator) commandOrPublish() Command {
	id := uint64(g.Intn(3))
	switch g.Intn(15) {
	case 0:
		return publish(id, fmt.Sprint(g.Intn(9)), "http://a")
	case 1:
		return peerURLs(id, []string{"http://a", "http://b"}[:g.Intn(3)]...)
	case 2:
		return Command{Forget: &ForgetMember{ID: id}}
	}
	return g.command()
}

func snapshotAgainstModel(t *testing.T, seed int64) {
	g := &generator{Rand: rand.New(rand.NewSource(seed))}
	s, m := newStore(), newModel()
	step := func() (c Command, r Response) {
		g.current, _ = s.Revision()
		for c = g.commandOrPublish(); c.Check(Limits{}) != nil; {
			c = g.commandOrPublish()
		}
		return c, applyOne(s, c)
	}
	for range g.Intn(150) {
		c, _ := step()
		m.apply(c)
	}
	p, hash, members := s.snapshot(), s.Hash(), s.Members()
	p.size, p.sliceMax = 1+g.Intn(100), 1+g.Intn(3)
	var log []Command
	var want []Response
	further := func(n int) {
		for range n {
			c, r := step()
			log, want = append(log, c), append(want, r)
		}
	}
	further(g.Intn(20))
	var out bytes.Buffer
	if err := p.write(writerFunc(func(b []byte) (int, error) { further(g.Intn(5)); return out.Write(b) })); err != nil {
		t.Fatal(err)
	}
	further(20)
	again := restored(t, out.Bytes())
	if again.Hash() != hash || !reflect.DeepEqual(again.Members(), members) {
		t.Errorf("after the restore the hash is %d, want %d", again.Hash(), hash)
	}
	compareVersions(t, again, m)
	for i, c := range log {
		got := applyOne(again, roundTrip(t, c))
		m.apply(c)
		if !reflect.DeepEqual(got, want[i]) {
			t.Errorf("command %d after the restore: %s\n got %s\nwant %s", i, show(c), show(got), show(want[i]))
			return
		}
		compareReads(t, g, again, m)
		compareVersions(t, again, m)
	}
	if again.Hash() != s.Hash() || !bytes.Equal(snapshotOf(t, again), snapshotOf(t, s)) {
		t.Error("in the end the stores differ")
	}
	if len(s.pins.set) > 0 {
		t.Errorf("pins are left: %v", s.pins.set)
	}
}

// TestSnapshotBytesAreTheStates: members with equal state write equal bytes. It makes no difference what they have
// freed, what they were restored from, or whether they published twice.
func TestSnapshotBytesAreTheStates(t *testing.T) {
	for seed := range int64(15) {
		g := &generator{Rand: rand.New(rand.NewSource(seed))}
		freed, unfreed, moved := newStore(), newStore(), newStore()
		pinned := unfreed.snapshot() // holds back all trimming
		unfreed.Apply(slices.Values(entries(nil)))
		for range 400 {
			g.current, _ = freed.Revision()
			c := g.commandOrPublish()
			for _, s := range []*Store{freed, unfreed, moved} {
				applyOne(s, c)
			}
			if g.chance(40) {
				moved = restored(t, snapshotOf(t, moved))
			}
		}
		want := snapshotOf(t, freed)
		if !bytes.Equal(snapshotOf(t, unfreed), want) || !bytes.Equal(snapshotOf(t, moved), want) {
			t.Fatalf("seed %d: the bytes differ", seed)
		}
		if unfreed.Size() <= freed.Size() {
			t.Fatalf("seed %d: the test is vacuous: everything is freed", seed)
		}
		if err := pinned.write(&bytes.Buffer{}); err != nil {
			t.Fatal(err)
		}
	}
}

// largeStore has more keys than fit one slice or block, and a key with more versions than fit.
func largeStore() *Store {
	var log []Command
	for i := range 5000 {
		log = append(log, put("hot", strings.Repeat("v", i%50)))
		if i%2 == 0 {
			log = append(log, put(fmt.Sprintf("k%06d", i), fmt.Sprint(i)))
		}
		if i%16 == 0 {
			log = append(log, del(fmt.Sprintf("k%06d", i)))
		}
		if i%400 == 0 {
			log = append(log, del("hot"))
		}
	}
	s := newStore()
	s.Apply(slices.Values(entries(log)))
	return s
}

func TestSnapshotOfManyVersions(t *testing.T) {
	s := largeStore()
	for _, floor := range []int64{0, 1, 17, 4000, s.current} {
		if floor > 0 {
			mustApply(s, compact(floor))
		}
		hash, before := s.Hash(), snapshotOf(t, s)
		if again := restored(t, before); again.Hash() != hash {
			t.Errorf("compacted at %d: the hash is %d, want %d", floor, again.Hash(), hash)
		}
		// Before every write the store is changed: all keys are deleted, compacted and freed.
		write, _ := s.Snapshot()
		var out bytes.Buffer
		err := write(writerFunc(func(b []byte) (int, error) {
			mustApply(s, del("\x00", "\x00"))
			mustApply(s, put("hot", "new"))
			mustApply(s, put(fmt.Sprintf("k%06d", s.current%5000), "new"))
			mustApply(s, compact(s.current))
			trimAll(s)
			return out.Write(b)
		}))
		if err != nil || !bytes.Equal(out.Bytes(), before) {
			t.Errorf("compacted at %d: what is written depends on what happens meanwhile: %v", floor, err)
		}
		s = restored(t, before)
	}
}

// TestSnapshotReleases: the writer's errors are returned, and nothing stays pinned, whatever happens to the
// writer.
func TestSnapshotReleases(t *testing.T) {
	s := largeStore()
	whole := snapshotOf(t, s)
	full := errors.New("disk full")
	for _, capacity := range []int{0, 5, 20, 1000, len(whole) / 2, len(whole) - 1, len(whole)} {
		write, err := s.Snapshot()
		if err != nil || len(s.pins.set) != 1 {
			t.Fatalf("%d pins, %v", len(s.pins.set), err)
		}
		left := capacity
		err = write(writerFunc(func(b []byte) (int, error) {
			if left -= len(b); left < 0 {
				return 0, full
			}
			return len(b), nil
		}))
		if (capacity == len(whole)) != (err == nil) || err != nil && !errors.Is(err, full) {
			t.Errorf("with a writer that fails after %d bytes: %v", capacity, err)
		}
		if len(s.pins.set) > 0 {
			t.Errorf("pins are left: %v", s.pins.set)
		}
		if err := write(&bytes.Buffer{}); err == nil || len(s.pins.set) > 0 {
			t.Errorf("a second write: %v, pins %v", err, s.pins.set)
		}
	}
}

// TestSnapshotLetsGoOfTheLock: the lock is never held for long, however slow the writer and however large the
// store is.
func TestSnapshotLetsGoOfTheLock(t *testing.T) {
	s := largeStore()
	p := s.snapshot()
	slices, at, more := 0, cursor{}, true
	for more {
		at, more = p.readVersions(at)
		slices++
		if len(p.versions) > versionsPerRead+1 {
			t.Fatalf("%d versions are copied at once", len(p.versions))
		}
	}
	if slices < 5 {
		t.Errorf("%d slices: the test is vacuous", slices)
	}
	if err := p.write(writerFunc(func(b []byte) (int, error) {
		if !s.mu.TryLock() {
			return 0, errors.New("the lock is held while the writer writes")
		}
		s.mu.Unlock()
		return len(b), nil
	})); err != nil {
		t.Error(err)
	}
}

// TestSnapshotDuringApply is of most use with -race. Snapshots are written and restored while transactions write
// or delete many keys at once. Each snapshot has all of one transaction and nothing of the next.
func TestSnapshotDuringApply(t *testing.T) {
	const keys, rounds = scanChunk + 100, 20
	s, mirror := newStore(), newStore()
	var done atomic.Bool
	var running sync.WaitGroup
	for range 2 {
		running.Go(func() {
			for !done.Load() && !t.Failed() {
				readAll(t, s, keys)
				readAll(t, mirror, keys)
				runtime.Gosched()
			}
		})
	}
	type pinned struct {
		write    func(w *bytes.Buffer) error
		hash     uint32
		revision int64
	}
	pending := make(chan pinned, 1)
	running.Go(func() {
		for p := range pending {
			var out bytes.Buffer
			if err := p.write(&out); err != nil {
				t.Error(err)
			}
			if err := mirror.Restore(&out); err != nil {
				t.Error(err)
			}
			if revision, _ := mirror.Revision(); mirror.Hash() != p.hash || revision != p.revision {
				t.Errorf("at %d the hash is %d, want %d at %d", revision, mirror.Hash(), p.hash, p.revision)
			}
		}
	})
	for round := range rounds {
		current, _ := s.Revision()
		var all TxnRequest
		for i := range keys {
			all.Success = append(all.Success, putOp(fmt.Sprintf("k%06d", i), fmt.Sprint(round)))
		}
		batch := []Command{txn(all), compact(current + 1)}
		if round%2 == 1 {
			batch = append(batch, del("k", "l"), compact(current+2))
		}
		s.Apply(slices.Values(entries(batch)))
		if len(pending) == 0 {
			write, err := s.Snapshot()
			if err != nil {
				t.Error(err)
			}
			current, _ := s.Revision()
			pending <- pinned{func(w *bytes.Buffer) error { return write(w) }, s.Hash(), current}
		}
	}
	close(pending)
	done.Store(true)
	running.Wait()
	if len(s.pins.set) > 0 || len(mirror.pins.set) > 0 {
		t.Errorf("pins are left: %v, %v", s.pins.set, mirror.pins.set)
	}
}
