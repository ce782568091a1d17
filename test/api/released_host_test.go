package api_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/recording"
)

// soleMember is the configuration of a cluster of one member.
func soleMember(dir string) balsa.Config {
	return balsa.Config{Dir: dir, ID: 1, Members: []balsa.Member{{ID: 1, Address: "127.0.0.1:0"}}, LogTailBytes: 1,
		Logger: slog.New(slog.DiscardHandler)}
}

// orFatal returns v, and fails the test if err is not nil: orFatal(f())(t).
func orFatal[V any](v V, err error) func(*testing.T) V {
	return func(t *testing.T) V {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// fillBank applies commands with and without a session. With compact, the first half ends up in a snapshot.
func fillBank(t *testing.T, b bankNode, amount int, compact bool) (want bankContent) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitMax)
	defer cancel()
	for i, account := range []string{"early", "late"} {
		orFatal(b.Propose(ctx, booking{"cash", amount}))(t)
		s, c := orFatal(b.NewSession(ctx))(t), booking{account, amount + i}
		ticket := orFatal(s.NewRequest(c))(t)
		before := s.State()
		want.Open = append(want.Open, openCommand{before, ticket.Serial(), c, orFatal(ticket.Propose(ctx))(t)})
		if compact && i == 0 {
			orFatal(b.Compact(ctx))(t)
		}
	}
	want.Balances, want.Members, want.Sessions = b.bank.all(), b.members(), 2
	return want
}

// expectAndWrite compares a member with want, and applies one more command, which it adds to want.
func expectAndWrite(t *testing.T, b bankNode, want bankContent) {
	t.Helper()
	expectBank(t, b, want)
	want.Balances["since"]++
	orFatal(b.Propose(t.Context(), booking{"since", 1}))(t)
	expectBank(t, b, want)
}

// expectRestored starts a restored member twice, and calls expectAndWrite each time.
func expectRestored(t *testing.T, config balsa.Config, want bankContent) {
	t.Helper()
	for range 2 {
		b := openBank(t, config)
		orFatal(b.Propose(t.Context(), booking{"cash", 0}))(t)
		want.Members = b.members() // those of the new cluster
		expectAndWrite(t, b, want)
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func recordJSON(t *testing.T, name string, v any) {
	t.Helper()
	released.Record(t, name, string(orFatal(json.Marshal(v))(t))+"\n")
}

func releasedJSON[V any](t *testing.T, r released.Release, name string) (v V) {
	t.Helper()
	if err := json.Unmarshal([]byte(r.Text(t, name)), &v); err != nil {
		t.Fatal(err)
	}
	return v
}

// recordOrCheck calls record while a release is being added. Otherwise it calls check for each release from first on.
func recordOrCheck(t *testing.T, first string, record func(), check func(*testing.T, released.Release)) {
	if released.Recording() != "" {
		record()
		return
	}
	t.Parallel()
	for _, r := range released.Since(t, first) {
		t.Run(r.Name, func(t *testing.T) { check(t, r) })
	}
}

func joinBank(t *testing.T, h *balsa.Host, config balsa.GroupConfig) bankNode {
	t.Helper()
	b := emptyBank()
	return bankNode{orFatal(balsa.StartGroup(t.Context(), h, config, b))(t), b}
}

// TestReleasedHost: a host's directory has all its groups, with and without a snapshot, and not the one that was
// removed.
func TestReleasedHost(t *testing.T) {
	long.Sweep(t)
	recordOrCheck(t, "0.2.0", func() {
		config := soleMember(t.TempDir())
		h := orFatal(balsa.OpenHost(t.Context(), config))(t)
		defer h.Close()
		want := map[balsa.GroupID]bankContent{}
		for _, id := range []balsa.GroupID{1, 2, 3, balsa.GroupIDMax} {
			b := joinBank(t, h, balsa.GroupConfig{ID: id, Members: config.Members})
			want[id] = fillBank(t, b, int(id%1000), id%2 == 1)
		}
		if err := h.Remove(3); err != nil {
			t.Fatal(err)
		}
		delete(want, 3)
		recordJSON(t, "host.json", want)
		released.RecordFolder(t, "host", config.Dir)
	}, func(t *testing.T, r released.Release) {
		dir, want := r.Folder(t, "host"), releasedJSON[map[balsa.GroupID]bankContent](t, r, "host.json")
		for range 2 {
			h := orFatal(balsa.OpenHost(t.Context(), soleMember(dir)))(t)
			defer h.Close()
			if got, want := h.Groups(), slices.Sorted(maps.Keys(want)); !slices.Equal(got, want) {
				t.Fatalf("the host has the groups %v, want %v", got, want)
			}
			for _, id := range h.Groups() {
				expectAndWrite(t, joinBank(t, h, balsa.GroupConfig{ID: id}), want[id])
			}
			if err := h.Close(); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// fileBank is a bank that is Durable. Only Sync writes its file.
type fileBank struct {
	file  string
	alone bool // the result of KeepsAlone

	mu    sync.Mutex // keeps the balances and the index together
	bank  *bank
	index balsa.Index
	term  balsa.Term
}

type fileBankState struct {
	Balances map[string]int
	Index    balsa.Index
	Term     balsa.Term
}

func openFileBank(t *testing.T, dir string, alone bool) bankNode {
	t.Helper()
	f := &fileBank{file: filepath.Join(dir, "bank.json"), alone: alone, bank: emptyBank()}
	stored, err := os.ReadFile(f.file)
	if err == nil {
		err = f.Restore(bytes.NewReader(stored))
	}
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	n := orFatal(balsa.Open(t.Context(), soleMember(filepath.Join(dir, "raft")), f))(t)
	t.Cleanup(func() { n.Close() })
	return bankNode{n, f.bank}
}

func (f *fileBank) Apply(batch iter.Seq[balsa.Entry[booking, int]]) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.bank.Apply(func(yield func(balsa.Entry[booking, int]) bool) {
		for e := range batch {
			f.index, f.term = e.Index, e.Term
			if !yield(e) {
				return
			}
		}
	})
}

func (f *fileBank) encode() ([]byte, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return json.Marshal(fileBankState{f.bank.all(), f.index, f.term})
}

func (f *fileBank) Snapshot() (func(io.Writer) error, error) {
	b, err := f.encode()
	return func(w io.Writer) error { _, err := w.Write(b); return err }, err
}

func (f *fileBank) Restore(r io.Reader) error {
	var s fileBankState
	err := json.NewDecoder(r).Decode(&s)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.bank.balances, f.index, f.term = s.Balances, s.Index, s.Term
	return err
}

func (f *fileBank) Sync() error {
	b, err := f.encode()
	return errors.Join(err, os.WriteFile(f.file, b, 0o600))
}

func (f *fileBank) Applied() (balsa.Index, balsa.Term, error) { return f.index, f.term, nil }
func (f *fileBank) KeepsAlone() (int64, bool)                 { return 0, f.alone }

// TestReleasedDurable: a Durable state machine continues from its own file and the log after it, with a full snapshot
// and with the small one of an OnDemandSnapshotter.
func TestReleasedDurable(t *testing.T) {
	long.Sweep(t)
	kinds := map[string]bool{"durable": false, "solekeeper": true}
	recordOrCheck(t, "0.2.0", func() {
		for name, alone := range kinds {
			dir := t.TempDir()
			recordJSON(t, name+".json", fillBank(t, openFileBank(t, dir, alone), 100, true))
			released.RecordFolder(t, name, dir)
		}
	}, func(t *testing.T, r released.Release) {
		for name, alone := range kinds {
			dir, want := r.Folder(t, name), releasedJSON[bankContent](t, r, name+".json")
			for range 2 {
				b := openFileBank(t, dir, alone)
				expectAndWrite(t, b, want)
				// The Sync after Open races with the replay. If it is late, only a snapshot keeps the results.
				orFatal(b.Compact(t.Context()))(t)
				if err := b.Close(); err != nil {
					t.Fatal(err)
				}
			}
		}
	})
}

// TestReleasedBackup: a backup of Node.Backup restores the state and the sessions.
func TestReleasedBackup(t *testing.T) {
	type content struct {
		Backup balsa.Backup
		Bank   bankContent
	}
	recordOrCheck(t, "0.2.0", func() {
		b := openBank(t, soleMember(t.TempDir()))
		want := content{Bank: fillBank(t, b, 100, true)}
		var file strings.Builder
		want.Backup = orFatal(b.Backup(t.Context(), &file, balsa.Linearizable))(t)
		released.Record(t, "embedder.backup", file.String())
		recordJSON(t, "backup.json", want)
	}, func(t *testing.T, r released.Release) {
		config, want := soleMember(t.TempDir()), releasedJSON[content](t, r, "backup.json")
		config.Members[0].Address = loopback.Address(t)
		got := orFatal(balsa.Restore(config, strings.NewReader(r.Text(t, "embedder.backup"))))(t)
		if got.String() != want.Backup.String() || got.Term != want.Backup.Term ||
			!slices.Equal(got.Members, want.Backup.Members) {
			t.Errorf("restored %#v, want %#v", got, want.Backup)
		}
		expectRestored(t, config, want.Bank)
	})
}

// replayed returns one line for each step of a recording.
func replayed(t *testing.T, file string) string {
	t.Helper()
	var out strings.Builder
	for replay := orFatal(recording.NewReplay(strings.NewReader(file)))(t); ; {
		s, err := replay.Next()
		if err == io.EOF {
			return out.String()
		}
		if err != nil {
			t.Fatalf("after\n%s%v", &out, err)
		}
		fmt.Fprintf(&out, "%d %T %q term %d commit %d\n", s.Number, s.Input, s.Values, s.Status.Term, s.Commit)
	}
}

// firstWrite is a buffer that reports when it is first written to.
type firstWrite struct {
	bytes.Buffer
	report func()
}

func (w *firstWrite) Write(b []byte) (int, error) {
	w.report()
	return w.Buffer.Write(b)
}

// TestReleasedRecording: a recording replays to its end, with the same decisions.
func TestReleasedRecording(t *testing.T) {
	recordOrCheck(t, "0.2.0", func() {
		dir := t.TempDir()
		addresses := map[balsa.NodeID]string{1: loopback.Address(t), 2: loopback.Address(t)}
		one := openBank(t, bankConfig(dir, 1, addresses))
		openBank(t, bankConfig(dir, 2, addresses))
		orFatal(one.Propose(t.Context(), booking{"cash", 1}))(t)
		ctx, stop := context.WithCancel(t.Context())
		started := make(chan struct{})
		file := &firstWrite{report: sync.OnceFunc(func() { close(started) })}
		var recorder sync.WaitGroup
		recorder.Go(func() { one.Record(ctx, file, recording.Options{}) })
		<-started
		fillBank(t, one, 100, true)
		stop()
		recorder.Wait()
		released.Record(t, "member.rec", file.String())
		released.Record(t, "recording.txt", replayed(t, file.String()))
	}, func(t *testing.T, r released.Release) {
		if got, want := replayed(t, r.Text(t, "member.rec")), r.Text(t, "recording.txt"); got != want {
			t.Errorf("the replay is\n%swant\n%s", got, want)
		}
	})
}
