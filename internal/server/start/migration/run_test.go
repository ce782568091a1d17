package migration

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/listener/waiting"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// killedEtcd returns the configuration for the directory of a sole member whose last writes are only in its WAL.
func killedEtcd(t *testing.T, version string) Config {
	proctest.Require(t)
	dir := t.TempDir()
	sample := "../../offline/backup/testdata/" + version + "-folder.tar.gz"
	out, err := exec.Command("tar", "xzf", sample, "-C", dir).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	s := settings.Settings{Dir: dir, StoreCacheBytes: 1 << 20, ListenPeer: "127.0.0.1:0"}.WithDefaults()
	deps := settings.Deps{Logger: slog.New(slog.DiscardHandler)}
	ports := waiting.NewPorts(s, deps, nil)
	t.Cleanup(ports.Close)
	return Config{
		Settings: s, Deps: deps, Ports: ports,
		OpenStoreAt: func(dir string) (kv.Disk, error) { return disk.Open(disk.Options{Dir: dir}) },
	}
}

func isPending(dir string) bool {
	s, _ := memberdir.Inspect(dir, "")
	return s.Kind == datadir.Etcd
}

// content describes the data in a directory of etcd or Balsa.
func content(t *testing.T, dir string) string {
	store, info, err := backup.Read(dir, backup.Options{OpenDisk: func(source string, _ int64) (kv.Disk, error) {
		if source == "" {
			return disk.OpenInMemory()
		}
		return disk.OpenCopy(disk.Options{Dir: filepath.Join(t.TempDir(), "copy")}, filepath.Join(source, "store"))
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	return fmt.Sprint(info.Revision, info.Compacted, info.Keys, info.Leases, info.Hash)
}

// expectConverted checks Balsa's data, and etcd's files after the rollback of the manual.
func expectConverted(t *testing.T, c Config, want string) {
	t.Helper()
	if err := Run(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	if got := content(t, c.Dir); got != want || isPending(c.Dir) || etcddata.IsDir(c.Dir) {
		t.Errorf("got %s, want %s; pending: %v", got, want, isPending(c.Dir))
	}
	back := t.TempDir()
	if err := os.Rename(filepath.Join(c.Dir, KeptName), filepath.Join(back, "member")); err != nil {
		t.Fatal(err)
	}
	if got := content(t, back); got != want || (layout{dir: back}).isFenced() {
		t.Errorf("etcd's files have %s, want %s and no fence", got, want)
	}
}

// TestOnlyAMemberThatHasRunKeepsItsHistory: the others may lack writes that clients have seen.
func TestOnlyAMemberThatHasRunKeepsItsHistory(t *testing.T) {
	for _, c := range []struct{ isRestored, isForced bool }{{}, {isRestored: true}, {isForced: true}} {
		m := &member{Config: Config{Settings: &settings.Settings{ForceNew: c.isForced}}}
		got := m.continuation(etcddata.Log{Restored: c.isRestored})
		if got.IsExactCopy == (c.isRestored || c.isForced) || got.KeepLeases {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestSoleMember(t *testing.T) {
	for _, version := range []string{"3.4.23", "3.5.36", "3.6.16", "3.7.3"} {
		t.Run(version, func(t *testing.T) {
			c := killedEtcd(t, version)
			expectConverted(t, c, content(t, c.Dir))
		})
	}
}

func TestOperatorsFilesOutlastMigrationAndRollback(t *testing.T) {
	c := killedEtcd(t, "3.7.3")
	theirs := fstest.MapFS{
		"snapshots/monday.db": {}, "store/x": {}, "mirror/x": {}, "history": {}, "migration/before.db": {},
	}
	expectInPlace := func(err error) {
		t.Helper()
		for name := range theirs {
			if err != nil || !exists(filepath.Join(c.Dir, name)) {
				t.Fatalf("%s is gone, or: %v", name, err)
			}
		}
	}
	expectInPlace(os.CopyFS(c.Dir, theirs))
	expectInPlace(Run(t.Context(), c))
	theirs["member/snap/tuesday.db"] = nil
	expectInPlace(os.WriteFile(filepath.Join(c.Dir, "member/snap/tuesday.db"), nil, 0o600))
	inTheWay := filepath.Join(c.Dir, "migration/new")
	expectInPlace(os.CopyFS(inTheWay, fstest.MapFS{"wednesday.db": {}}))
	if _, err := RollBack(c.Dir, "", nil); err == nil || !exists(inTheWay) {
		t.Fatalf("the rollback has used %s: %v", inTheWay, err)
	}
	expectInPlace(os.RemoveAll(inTheWay))
	_, err := RollBack(c.Dir, "", nil)
	expectInPlace(err)
}

// TestWALDirInDataDir: etcd's --wal-dir may be the directory that Balsa uses for its own WAL.
func TestWALDirInDataDir(t *testing.T) {
	c := killedEtcd(t, "3.7.3")
	want := content(t, c.Dir)
	c.EtcdWALDir = filepath.Join(c.Dir, "wal")
	if err := errors.Join(os.Rename(etcddata.WALDir(c.Dir, ""), c.EtcdWALDir), Run(t.Context(), c)); err != nil {
		t.Fatal(err)
	}
	if got := content(t, c.Dir); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestResume interrupts the migration after its commit point, by a file or directory in the way of each later step.
func TestResume(t *testing.T) {
	long.Sweep(t)
	for _, obstacle := range []string{
		KeptName, "member/snap.tmp", KeptName + "/wal/0000000000000000-0000000000000000.wal/x",
		"member/founders/x", "member/store", "member/wal/wal-0000000000000001/x",
	} {
		t.Run(obstacle, func(t *testing.T) {
			c := killedEtcd(t, "3.7.3")
			want := content(t, c.Dir)
			if err := convert(t.Context(), c, layout{dir: c.Dir}); err != nil {
				t.Fatal(err)
			}
			path := filepath.Join(c.Dir, obstacle)
			os.MkdirAll(filepath.Dir(path), 0o700)
			if err := os.WriteFile(path, nil, 0o600); err != nil {
				t.Fatal(err)
			}
			if err := Run(t.Context(), c); err == nil || !isPending(c.Dir) || !(layout{dir: c.Dir}).isFenced() {
				t.Fatalf("got %v, want a fenced directory whose migration is pending", err)
			}
			if os.Remove(path); filepath.Base(path) == "x" {
				os.Remove(filepath.Dir(path))
			}
			expectConverted(t, c, want)
		})
	}
}

// TestStalePollDoesNotFence: the member that completed the majority has stopped since it was polled.
func TestStalePollDoesNotFence(t *testing.T) {
	dir := t.TempDir()
	gone := etcddata.Member{ID: 2, PeerURLs: []string{"unix://" + filepath.Join(dir, "gone")}}
	m := &member{
		Config: Config{Settings: &settings.Settings{}},
		files:  layout{dir: dir}, etcd: &etcddata.Dir{DB: &etcddata.DB{}},
		log:   etcddata.Log{Member: 1, Voters: [][]uint64{{1, 2, 3}}},
		peers: peers{all: map[uint64]peer{2: {Member: gone, poll: poll{swapped: &status{}}}}},
	}
	if done, err := m.tryBootstrap(t.Context()); done || err != nil || m.files.isFenced() {
		t.Errorf("done: %v, error: %v, fenced: %v", done, err, m.files.isFenced())
	}
}

// TestErrorAfterFence: several errors advise to run etcd, which needs a rollback once the member is fenced.
func TestErrorAfterFence(t *testing.T) {
	c := killedEtcd(t, "3.7.3")
	c.OpenStoreAt = func(string) (kv.Disk, error) { return nil, errCorruptAlarm }
	for _, fenced := range []bool{false, true} {
		err := Run(t.Context(), c)
		if !errors.Is(err, errCorruptAlarm) || strings.Contains(err.Error(), "migrate rollback") != fenced {
			t.Errorf("fenced: %v, error: %v", fenced, err)
		}
		if err := (layout{dir: c.Dir}).fence(); err != nil {
			t.Fatal(err)
		}
	}
}

func FuzzReadRequest(f *testing.F) {
	b := bytes.NewBufferString(magic)
	gob.NewEncoder(b).Encode(request{Op: opEntries, After: 7})
	f.Add(b.Bytes())
	f.Add([]byte("GET /raft/stream/message/1 HTTP/1.1\r\n\r\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if _, err := readRequest(bytes.NewReader(b)); err == nil && !bytes.HasPrefix(b, []byte(magic)) {
			t.Errorf("%q is accepted", b)
		}
	})
}

func TestUnknownCallersArePolled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // so that nothing is dialed
	m := &member{peers: peers{all: map[uint64]peer{}}}
	defer m.tasks.Wait()
	for id := range uint64(2 * peersMax) {
		m.onRequest(ctx, request{From: id + 1, PeerURL: "http://localhost:0"})
	}
	if got := len(m.peers.view()); got != peersMax {
		t.Errorf("%d members are polled, want %d", got, peersMax)
	}
}

// TestRollBackResumes interrupts a rollback by a file in the way of each step. etcd must stay fenced until the last.
func TestRollBackResumes(t *testing.T) {
	long.Sweep(t)
	for _, obstacle := range []string{
		"rollback.ready/old", "rollback.ready/old/wal", "rollback.ready/old/member", "rollback.ready/old/" + KeptName,
		"rollback.ready/cleared/x",
	} {
		c, other := killedEtcd(t, "3.7.3"), killedEtcd(t, "3.5.36").Dir
		want, l := content(t, other), layout{dir: c.Dir}
		path := filepath.Join(c.Dir, obstacle)
		err := Run(t.Context(), c)
		_, interrupted := RollBack(c.Dir, "", func(dir string) (string, error) {
			staged := strings.Replace(path, filepath.Join(c.Dir, "rollback.ready"), dir, 1)
			return "token " + FormerFiles, errors.Join(os.Rename(other+"/member", dir+"/member"),
				os.MkdirAll(filepath.Dir(staged), 0o700), os.WriteFile(staged, nil, 0o600))
		})
		if s, _ := memberdir.Inspect(c.Dir, ""); err != nil || interrupted == nil || s.Kind != datadir.RollingBack ||
			!l.isFenced() {
			t.Fatalf("%s: %v, %v, %s", obstacle, err, interrupted, s.Kind)
		}
		if os.Remove(path); filepath.Base(path) == "x" {
			os.Remove(filepath.Dir(path))
		}
		result, err := RollBack(c.Dir, "", nil)
		old, _ := filepath.Glob(filepath.Join(c.Dir, "before-rollback-*"))
		if err != nil || l.isFenced() || !isPending(c.Dir) ||
			!strings.HasPrefix(result, "token "+filepath.Base(old[0])) ||
			content(t, c.Dir) != want || content(t, old[0]) == want {
			t.Errorf("%s: %v", obstacle, err)
		}
	}
}

func TestRollBackBeforeBalsaHasRun(t *testing.T) {
	for _, finished := range []bool{false, true} {
		c := killedEtcd(t, "3.7.3")
		want, l := content(t, c.Dir), layout{dir: c.Dir}
		err := convert(t.Context(), c, l)
		if finished {
			err = errors.Join(err, l.finish())
		}
		if _, failed := RollBack(c.Dir, "", nil); err != nil || failed != nil || l.isFenced() ||
			content(t, c.Dir) != want {
			t.Errorf("finished: %v: %v, %v", finished, err, failed)
		}
	}
}
