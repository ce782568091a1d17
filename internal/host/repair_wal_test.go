package host

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestRepairedMemberProtectsLostEntry: an entry is committed on n1 and n3, and then corrupted in the WAL of n3. If n3
// voted by its remaining log, n2 would be elected without the entry.
func TestRepairedMemberProtectsLostEntry(t *testing.T) {
	c := newCluster(t, 3).startAll()
	n1, n2, n3 := c.elect(1), c.member(2), c.member(3)
	c.pass(5)
	c.without(n2, func() {
		n1.propose("acknowledged")
		c.pass(5)
	})
	n3.close()
	corruptWAL(t, n3, "acknowledged")
	n3.start()
	c.without(n1, func() {
		for range 10 * c.raft.ElectionTicks {
			if c.pass(1); n2.role() == raft.Leader || n3.role() == raft.Leader {
				t.Fatal("a member without the committed entry was elected")
			}
		}
	})
	c.pass(10 * c.raft.ElectionTicks)
	c.expectApplied("acknowledged")
}

// TestMemberWithoutWALDoesNotStart: with an empty log and no record of its last entry, a member would vote for a peer
// that is missing committed entries.
func TestMemberWithoutWALDoesNotStart(t *testing.T) {
	const summary = "data/" + datadir.SummaryName
	for name, lose := range map[string]func(*member) error{
		"summary deleted": func(m *member) error { return m.fs.Remove(summary) },
		"summary corrupt": func(m *member) error { return m.fs.Flip(summary, 0, 1) },
		"temporary file":  func(m *member) error { return m.fs.Rename(summary, "data/wal/wal-0000000000000003.tmp") },
		"as 0.2.0 has left it": func(m *member) error {
			old := memfs.New()
			err := old.MkdirAll("data")
			for _, name := range []string{"data/identity", "data/epoch"} {
				f, failed := m.fs.Open(name)
				if failed != nil {
					return failed
				}
				content, failed := io.ReadAll(io.NewSectionReader(f, 0, 1<<20))
				err = errors.Join(err, failed, f.Close(), datadir.WriteFile(old, name, bytes.NewReader(content)))
			}
			m.fs = old
			return err
		},
	} {
		for _, prefix := range []string{"wal-", "wal-0000000000000001"} {
			c := newCluster(t, 3).startAll()
			c.elect(1).propose("acknowledged")
			c.pass(5)
			m := c.member(3)
			m.close()
			files, err := m.fs.List("data/wal")
			for _, file := range files {
				if strings.HasPrefix(file, prefix) {
					err = errors.Join(err, m.fs.Remove("data/wal/"+file))
				}
			}
			if err := errors.Join(err, lose(m)); err != nil {
				t.Fatal(err)
			}
			if _, err := ReadDataDir(m.fs, "data"); !errors.Is(err, ErrCorrupt) {
				t.Errorf("%s, without %s*: ReadDataDir returns %v", name, prefix, err)
			}
			for range 2 { // the first attempt must not leave a new WAL
				if _, err := Open(m.config()); !errors.Is(err, ErrDataDirLost) {
					t.Fatalf("%s, without %s* of %v: Open returns %v", name, prefix, files, err)
				}
			}
		}
	}
}

// corruptWAL flips a bit of a command in the first segment that has it.
func corruptWAL(t *testing.T, m *member, command string) {
	t.Helper()
	names, err := m.fs.List("data/wal")
	for _, name := range names {
		name = "data/wal/" + name
		file, err := m.fs.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		content, err := io.ReadAll(io.NewSectionReader(file, 0, 1<<20))
		if err := errors.Join(err, file.Close()); err != nil {
			t.Fatal(err)
		}
		if at := bytes.Index(content, []byte(command)); at >= 0 {
			if err := m.fs.Flip(name, int64(at), 1); err != nil {
				t.Fatal(err)
			}
			return
		}
	}
	t.Fatalf("no segment of %q contains %q: %v", names, command, err)
}
