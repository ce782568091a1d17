package api_test

import (
	"crypto/aes"
	"crypto/cipher"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// TestReleasedLabelsAndCompression: a compressed snapshot (version 3) and a configuration with names (version 2), both
// in the snapshot and in the log after it.
func TestReleasedLabelsAndCompression(t *testing.T) {
	recordOrCheck(t, "0.3.0", func() {
		config := soleMember(t.TempDir())
		config.CompressSnapshots, config.Members[0].Name, config.Members[0].Data = true, "early", "in the snapshot"
		b := openBank(t, config)
		want := fillBank(t, b, 100, true)
		b.changeMembers(t, balsa.Member{ID: 1, Name: "late"})
		recordJSON(t, "labels.json", want)
		released.RecordFolder(t, "labels", config.Dir)
	}, func(t *testing.T, r released.Release) {
		dir, want := r.Folder(t, "labels"), releasedJSON[bankContent](t, r, "labels.json")
		names := orFatal(filepath.Glob(filepath.Join(dir, "snapshots", "snap-*")))(t)
		if len(names) != 1 || orFatal(os.ReadFile(names[0]))(t)[8] != 3 {
			t.Fatalf("want one snapshot of version 3: %q", names)
		}
		for range 2 {
			b := openBank(t, soleMember(dir))
			expectAndWrite(t, b, want)
			if m := b.Status().Members[0]; m.Name != "late" || m.Data != "in the snapshot" {
				t.Errorf("the member is %+v", m)
			}
			if err := b.Close(); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// bankArchive returns an archive in dir. Its cipher has a fixed key and IV, which is good only for a test.
func bankArchive(t *testing.T, dir string, encrypted bool) *balsa.Archive {
	a := &balsa.Archive{Store: balsa.DirStore(dir), LogInterval: 10 * time.Millisecond}
	if encrypted {
		block := orFatal(aes.NewCipher([]byte("0123456789abcdef")))(t)
		stream := func() cipher.Stream { return cipher.NewCTR(block, make([]byte, aes.BlockSize)) }
		a.Encrypt = func(w io.Writer) (io.WriteCloser, error) {
			return cipher.StreamWriter{S: stream(), W: struct{ io.Writer }{w}}, nil // Close must not reach w
		}
		a.Decrypt = func(r io.Reader) (io.Reader, error) { return cipher.StreamReader{S: stream(), R: r}, nil }
	}
	return a
}

// archivedBank is the newest state of an archive, and an earlier one.
type archivedBank struct {
	Bank            bankContent
	EarlierIndex    balsa.Index
	EarlierBalances map[string]int
}

// recordBankArchive records an archive that has state and sessions both in the full backup and in the log after it.
func recordBankArchive(t *testing.T, name string, encrypted bool) {
	config, dir := soleMember(t.TempDir()), t.TempDir()
	b := openBank(t, config)
	open := fillBank(t, b, 100, false).Open
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	config.Archive = bankArchive(t, dir, encrypted)
	b = openBank(t, config)
	proctest.Await(t, "a full backup", func() bool { return !b.Status().Archive.LastFull.IsZero() })
	want := archivedBank{EarlierIndex: orFatal(b.Propose(t.Context(), booking{"earlier", 1}))(t).Index}
	want.EarlierBalances = b.bank.all()
	want.Bank = fillBank(t, b, 200, false)
	want.Bank.Open, want.Bank.Sessions = append(open, want.Bank.Open...), 4
	last := b.Status().LastIndex
	proctest.Await(t, "the log to be archived", func() bool { return b.Status().Archive.Index >= last })
	recordJSON(t, name+".json", want)
	released.RecordFolder(t, name, dir)
}

// TestReleasedBankArchive: a continuous backup, plain or encrypted, restores the newest state with its sessions, and an
// earlier state.
func TestReleasedBankArchive(t *testing.T) {
	long.Sweep(t)
	kinds := map[string]bool{"embedder-archive": false, "embedder-archive-encrypted": true}
	recordOrCheck(t, "0.3.0", func() {
		for name, encrypted := range kinds {
			recordBankArchive(t, name, encrypted)
		}
	}, func(t *testing.T, r released.Release) {
		for name, encrypted := range kinds {
			expectBankArchive(t, r.Folder(t, name), encrypted, releasedJSON[archivedBank](t, r, name+".json"))
		}
	})
}

func expectBankArchive(t *testing.T, dir string, encrypted bool, want archivedBank) {
	t.Helper()
	ctx, archive, earlier := t.Context(), bankArchive(t, dir, encrypted), emptyBank()
	_, err := balsa.ReplayArchive(ctx, bankArchive(t, dir, false), balsa.ArchiveTarget{}, emptyBank(), nil)
	if errors.Is(err, balsa.ErrArchiveEncrypted) != encrypted {
		t.Errorf("encrypted: %v; a replay without a key returns %v", encrypted, err)
	}
	got := orFatal(balsa.ReplayArchive(ctx, archive, balsa.ArchiveTarget{Index: want.EarlierIndex}, earlier, nil))(t)
	if got.Entries == 0 || !maps.Equal(earlier.all(), want.EarlierBalances) {
		t.Errorf("%+v has %v, want %v", got, earlier.all(), want.EarlierBalances)
	}
	config := soleMember(t.TempDir())
	config.Members[0].Address = loopback.Address(t)
	orFatal(balsa.RestoreArchive(ctx, config, archive, balsa.ArchiveTarget{}, emptyBank()))(t)
	expectRestored(t, config, want.Bank)
}

// pausedBank calls pause while it writes a snapshot.
type pausedBank struct {
	*bank
	pause func()
}

func (b pausedBank) Snapshot() (func(io.Writer) error, error) {
	write, err := b.bank.Snapshot()
	return func(w io.Writer) error { b.pause(); return write(w) }, err
}

// rejoin joins the removed group 2 as a member that waits to be added.
func rejoin(t *testing.T, h *balsa.Host, config balsa.Config) bankNode {
	t.Helper()
	initial := balsa.GroupConfig{ID: 2, Members: config.Members}
	return joinBank(t, h, balsa.GroupConfig{ID: 2, Join: initial.Cluster()})
}

// recordLibraryFixtures records the marker files that no server writes. Each bank that has data has 100 in cash.
func recordLibraryFixtures(t *testing.T) {
	work := t.TempDir()
	record := func(name, about string, markers ...released.Marker) {
		released.Fixture{Name: name, About: about, Markers: markers, Library: true}.Record(t, work)
	}
	config := soleMember(filepath.Join(work, released.Subject))
	// A running host would write its first entries while its files are copied, and the copy would be corrupt.
	if err := orFatal(balsa.OpenHost(t.Context(), config))(t).Close(); err != nil {
		t.Fatal(err)
	}
	record("library-host", "A host has no groups yet.", "host", "!single")
	h := orFatal(balsa.OpenHost(t.Context(), config))(t)
	defer h.Close()
	for _, id := range []balsa.GroupID{1, 2} {
		b := joinBank(t, h, balsa.GroupConfig{ID: id, Members: config.Members})
		orFatal(b.Propose(t.Context(), booking{"cash", 100}))(t)
	}
	if err := h.Remove(2); err != nil {
		t.Fatal(err)
	}
	record("library-removed", "Group 2 was removed from a host that still has group 1.", "removed/*[0-9a-c]")
	rejoin(t, h, config)
	record("library-rejoined", "Group 2 was removed and joined again, and is still empty.", "removed/*.joined")

	work = t.TempDir()
	paused, resume := make(chan struct{}), make(chan struct{})
	b := pausedBank{emptyBank(), func() { close(paused); <-resume }}
	config.Dir, config.ClockDrift = filepath.Join(work, released.Subject), 0.05
	n := orFatal(balsa.Open(t.Context(), config, b))(t)
	defer n.Close()
	defer close(resume)
	orFatal(n.Propose(t.Context(), booking{"cash", 100}))(t)
	record("library-promise", "A member has run with lease reads enabled.", "promise", "mirror/promise")
	go n.Backup(t.Context(), io.Discard, balsa.Linearizable)
	<-paused
	record("library-copies", "Node.Backup was writing its temporary file.", "copies/*")
}

// TestReleasedLibraryFixtures opens the directories with the marker files that no server writes.
func TestReleasedLibraryFixtures(t *testing.T) {
	long.Test(t)
	recordOrCheck(t, "0.3.0", func() { recordLibraryFixtures(t) }, func(t *testing.T, r released.Release) {
		unpack := func(name string) balsa.Config {
			return soleMember(filepath.Join(r.Fixture(t, name).Unpack(t), released.Subject))
		}
		for name, groups := range map[string][]balsa.GroupID{
			"library-host": nil, "library-removed": {1}, "library-rejoined": {1, 2},
		} {
			t.Run(name, func(t *testing.T) {
				config := unpack(name)
				expectHost(t, config, groups, 100)
				if len(groups) > 0 {
					groups = []balsa.GroupID{1, 2} // it has joined 2 again
				}
				expectHost(t, config, groups, 101)
			})
		}
		expectCashKept(t, unpack("library-promise"))
		config := unpack("library-copies")
		b := expectCashKept(t, config)
		orFatal(b.Backup(t.Context(), io.Discard, balsa.Linearizable))(t)
		if left := orFatal(os.ReadDir(filepath.Join(config.Dir, "copies")))(t); len(left) > 0 {
			t.Errorf("after the next backup, copies has %v", left)
		}
	})
}

// expectHost checks that only OpenHost opens a directory, and that it has the groups. Only group 1 has data.
func expectHost(t *testing.T, config balsa.Config, groups []balsa.GroupID, cash int) {
	if n, err := balsa.Open(t.Context(), config, emptyBank()); err == nil {
		n.Close()
		t.Fatal("Open accepts the directory of a host")
	}
	h := orFatal(balsa.OpenHost(t.Context(), config))(t)
	defer h.Close()
	if got := h.Groups(); !slices.Equal(got, groups) {
		t.Fatalf("the host has the groups %v, want %v", got, groups)
	}
	if len(groups) == 0 {
		return
	}
	expectCash(t, joinBank(t, h, balsa.GroupConfig{ID: 1}), cash)
	// Without the tombstone, the member could vote twice in one term.
	if s := rejoin(t, h, config).Status(); s.Term == 0 || s.LastIndex != 0 {
		t.Errorf("the removed group has lost its term, or has entries: %+v", s)
	}
}

// expectCash checks the balance, and adds 1 to it.
func expectCash(t *testing.T, b bankNode, want int) {
	t.Helper()
	if got := orFatal(b.Propose(t.Context(), booking{"cash", 1}))(t).Value - 1; got != want {
		t.Errorf("the balance is %d, want %d", got, want)
	}
}

// expectCashKept opens a bank that has 100 in cash, writes to it, and restarts it.
func expectCashKept(t *testing.T, config balsa.Config) bankNode {
	t.Helper()
	b := openBank(t, config)
	expectCash(t, b, 100)
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	b = openBank(t, config)
	expectCash(t, b, 101)
	return b
}
