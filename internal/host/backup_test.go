package host

import (
	"bytes"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/balsa-raft/balsa/internal/host/session"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// backup returns a backup of the member's state.
func (m *member) backup() []byte {
	m.c.t.Helper()
	t := m.copy(m.group.AppliedIndex())
	m.c.pass(2)
	if !isClosed(t.Done()) || t.Err() != nil {
		m.c.t.Fatalf("no copy: %v", t.Err())
	}
	b, err := t.Backup("recorder", time.Unix(1_700_000_000, 0))
	if err != nil {
		m.c.t.Fatal(err)
	}
	var out bytes.Buffer
	if err := b.Write(&out, t); err != nil {
		m.c.t.Fatal(err)
	}
	t.Close()
	return out.Bytes()
}

// restoreFrom creates the member's directory from a backup.
func (m *member) restoreFrom(backup []byte) (Backup, Identity) {
	m.c.t.Helper()
	b, id, err := Restore(m.fs, "data", m.bootstrapData(), bytes.NewReader(backup))
	if err != nil {
		m.c.t.Fatalf("n%d fails to bootstrap: %v", m.id, err)
	}
	return b, id
}

// TestRestore: a backup has the state and the sessions. The new cluster deduplicates a command that is in the backup,
// and applies one that is not. A session registered after the backup is not mistaken for a new one.
func TestRestore(t *testing.T) {
	old := compacting(t, 3)
	old.elect(1)
	old.elect(1)
	session := old.member(1).register(SessionLimits{})
	expect(t, "a", old.member(2).run(of(session, 1, 1), "a"), "applied at 3")
	backup := old.member(3).backup()
	expect(t, "b, which is lost", old.member(1).run(of(session, 2, 1), "b"), "applied at 4")
	old.fill(old.member(1), 0, 20)
	lost := old.member(1).register(SessionLimits{})
	old.member(1).run(of(lost, 1, 1), "c")

	for _, n := range []int{1, 3} {
		c := newUnbootstrapped(t, n)
		for _, m := range c.members {
			b, _ := m.restoreFrom(backup)
			if b.Index != 3 || b.Term != 1 || b.Cluster != 7 || b.Member != 3 || len(b.Members.Members) != 3 {
				t.Errorf("it is %+v", b)
			}
			m.start()
		}
		m := c.elect(1)
		for i := range 3 {
			if id := m.register(SessionLimits{}); id <= lost {
				t.Errorf("session %d of the new cluster has the number %d, which the old one may have used", i, id)
			}
		}
		expect(t, "a again", m.run(of(session, 1, 1), "a"), "applied at 3: a was number 1")
		expect(t, "a session that is lost", m.run(of(lost, 1, 1), "c"), "not committed, session expired")
		if got := m.run(of(session, 2, 1), "b"); !strings.HasPrefix(got, "applied at ") || strings.Contains(got, ":") {
			t.Errorf("b again: %s", got)
		}
		c.pass(20)
		c.expectApplied("a", "b")
		for _, m := range c.members {
			m.cutPower()
			m.start()
		}
		c.elect(1)
		c.pass(20)
		c.expectApplied("a", "b")
	}
}

// TestRestoreDurableMachine: a durable state machine stores its applied index in its state. It restarts before any
// command.
func TestRestoreDurableMachine(t *testing.T) {
	for name, prepare := range map[string]func(*testing.T, int) *cluster{
		"durable": newDurableCluster, "alone": newSoleCluster,
	} {
		t.Run(name, func(t *testing.T) {
			old := prepare(t, 3).startAll()
			old.elect(1)
			old.depose(1, 2) // so that the term is not the first one
			old.fill(old.elect(2), 0, 5)
			backup := old.member(2).backup()
			c := prepare(t, 1)
			c.raft.Configuration.Members[0].Incarnation = 0 // not known yet
			m := c.member(1)
			m.restoreFrom(backup)
			for range 3 {
				m.start()
				c.elect(1)
				c.expectNumbered(5)
				taken := m.group.Compact()
				c.pass(3)
				if !isClosed(taken.Done()) || taken.Err() != nil {
					t.Errorf("compact: %v", taken.Err())
				}
				m.cutPower()
			}
			m.start()
			c.fill(c.elect(1), 5, 100)
			c.expectNumbered(105)
			m.cutPower()
			m.start()
			c.elect(1)
			c.expectNumbered(105)
		})
	}
}

// TestRestoredFromOtherBackups: members restored from different backups belong to different clusters, even if the state
// is the same. A single-member cluster gets a new ID and different indexes each time.
func TestRestoredFromOtherBackups(t *testing.T) {
	old := compacting(t, 1)
	m := old.elect(1)
	old.fill(m, 0, 3)
	first := m.backup()
	old.fill(m, 3, 1)
	second := m.backup()
	c := newUnbootstrapped(t, 3)
	_, a := c.member(1).restoreFrom(first)
	_, b := c.member(2).restoreFrom(first)
	_, other := c.member(3).restoreFrom(second)
	expect(t, "two with the same backup are of one cluster", a.ClusterID == b.ClusterID, true)
	expect(t, "one with another backup is", other.ClusterID == a.ClusterID, false)

	seen := map[uint64]bool{}
	indexes := map[raft.Index]bool{}
	for seed := range uint64(2) {
		alone := newUnbootstrapped(t, 1).member(1)
		initial := alone.bootstrapData()
		initial.Rand = rand.New(rand.NewPCG(seed, 0))
		_, id, err := Restore(alone.fs, "data", initial, bytes.NewReader(first))
		if err != nil {
			t.Fatal(err)
		}
		alone.start()
		seen[id.ClusterID], indexes[alone.group.AppliedIndex()] = true, true
	}
	if len(seen) != 2 || len(indexes) != 2 {
		t.Errorf("the clusters %v start after %v", seen, indexes)
	}
}

// TestBadBackups: no member starts from a truncated or corrupt backup. A directory with data is left unchanged.
func TestBadBackups(t *testing.T) {
	old := compacting(t, 1)
	m := old.elect(1)
	m.register(SessionLimits{})
	old.fill(m, 0, 3)
	good := m.backup()
	if r, err := ReadBackup(iotest.OneByteReader(bytes.NewReader(good))); err != nil {
		t.Fatal(err)
	} else if n, err := io.Copy(io.Discard, r); err != nil || n != r.Bytes {
		t.Fatalf("%d of %d bytes are read: %v", n, r.Bytes, err)
	}
	expectRejected := func(what string, at int, backup []byte) {
		t.Helper()
		fresh := newUnbootstrapped(t, 1).member(1)
		_, _, err := Restore(fresh.fs, "data", fresh.bootstrapData(), bytes.NewReader(backup))
		if !errors.Is(err, ErrBadBackup) {
			t.Fatalf("%s %d of %d: %v", what, at, len(good), err)
		}
		head := len(good) - len(good[bytes.Index(good, []byte(session.Magic)):]) - 4
		if _, failed := Open(fresh.config()); at >= head && failed == nil {
			t.Fatalf("%s %d of %d: a member starts with the directory", what, at, len(good))
		} else if names, _ := fresh.fs.List("data"); at < head && failed == nil && len(names) == 0 {
			t.Fatalf("%s %d of %d: the directory was touched", what, at, len(good))
		}
	}
	for i := range good {
		expectRejected("cut to byte", i, good[:i])
		bad := bytes.Clone(good)
		bad[i] ^= 0x10
		expectRejected("corrupt in byte", i, bad)
	}

	before := disk(t, m.fs)
	_, _, err := Restore(m.fs, "data", m.bootstrapData(), bytes.NewReader(good))
	if !errors.Is(err, ErrDataDirNotEmpty) {
		t.Errorf("into a directory with data: %v", err)
	}
	m.close()
	_, _, err = Restore(m.fs, "data", m.bootstrapData(), bytes.NewReader(good))
	if !errors.Is(err, ErrDataDirNotEmpty) {
		t.Errorf("into a directory with data: %v", err)
	}
	if after := disk(t, m.fs); before != after {
		t.Errorf("the directory has changed from %s to %s", before, after)
	}
}

func TestRestoreIntoEmptyVolumes(t *testing.T) {
	m := compacting(t, 1).elect(1)
	fresh := newUnbootstrapped(t, 1).member(1)
	volumes := []string{"data/wal/lost+found", "data/snapshots/lost+found"}
	for _, dir := range volumes {
		if err := fresh.fs.MkdirAll(dir); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := Restore(fresh.fs, "data", fresh.bootstrapData(), bytes.NewReader(m.backup())); err != nil {
		t.Fatal(err)
	}
	h, err := Open(fresh.config())
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	for _, dir := range volumes {
		if _, err := fresh.fs.List(dir); err != nil {
			t.Errorf("%s: %v", dir, err)
		}
	}
}

// disk lists the files of the data directory.
func disk(t *testing.T, fs *memfs.FS) string {
	names, err := fs.List("data")
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(names, " ")
}

// TestRestoreThatCrashes: the power fails at each disk operation. No member starts from a partial restore, and the next
// Restore completes.
func TestRestoreThatCrashes(t *testing.T) {
	old := compacting(t, 1)
	m := old.elect(1)
	old.fill(m, 0, 3)
	backup := m.backup()
	for n, fired := 1, true; fired; n++ {
		c := newUnbootstrapped(t, 1)
		m := c.member(1)
		fault := &memfs.Fault{N: n, Err: memfs.ErrCrashed, Final: true}
		m.fs.SetHook(fault.Hook)
		_, _, err := Restore(m.fs, "data", m.bootstrapData(), bytes.NewReader(backup))
		fired = err != nil
		for k, fs := range clones(m.fs, uint64(n)) {
			m.fs = fs
			if _, err := ReadIdentity(fs, "data"); err != nil {
				if _, _, err := Restore(fs, "data", m.bootstrapData(), bytes.NewReader(backup)); err != nil {
					t.Fatalf("crash at operation %d, disk %d: %v", n, k, err)
				}
			}
			m.start()
			c.elect(1)
			c.expectNumbered(3)
			m.close()
		}
	}
}

var update = flag.Bool("update", false, "rewrite the golden files in testdata")

// TestGoldenBackup pins the backup format, which must stay readable for years.
func TestGoldenBackup(t *testing.T) {
	b := Backup{
		Cluster: 0x1122334455667788, Member: 2, Group: 1, Index: 300, Term: 4, Time: time.Unix(1_700_000_000, 5).UTC(),
		Machine: "main.harbour", Members: raft.NewConfiguration(1, 2, 3),
	}
	sessions := session.NewTable()
	sessions.Register(7, session.Limits{}.WithDefaults())
	var out bytes.Buffer
	if err := b.Write(&out, strings.NewReader(string(sessions.Pin().Encode())+`{"north":4}`)); err != nil {
		t.Fatal(err)
	}
	const name = "testdata/backup.golden"
	if *update {
		if err := os.WriteFile(name, hexLines(out.Bytes()), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	golden, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if got := hexLines(out.Bytes()); !bytes.Equal(golden, got) {
		t.Errorf("a backup is written as\n%s, and %s has\n%s", got, name, golden)
	}
	stored, err := hex.DecodeString(strings.Join(strings.Fields(string(golden)), ""))
	if err != nil {
		t.Fatal(err)
	}
	r, err := ReadBackup(bytes.NewReader(stored))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ReadSessionTable(r); err != nil {
		t.Error(err)
	}
	if rest, err := io.ReadAll(r); err != nil || string(rest) != `{"north":4}` {
		t.Errorf("its state is read as %q, %v", rest, err)
	}
	if !reflect.DeepEqual(r.Backup, b) {
		t.Errorf("it is read as %+v, want %+v", r.Backup, b)
	}
}

// hexLines returns b in lines of 32 bytes.
func hexLines(b []byte) (text []byte) {
	for line := range slices.Chunk(b, 32) {
		text = fmt.Appendf(text, "%x\n", line)
	}
	return text
}
