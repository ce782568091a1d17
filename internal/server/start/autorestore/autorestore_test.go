package autorestore

import (
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/server/listener/waiting"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

func TestMayCommit(t *testing.T) {
	at := func(state peerState, cluster uint64) peer {
		phase := map[peerState]lineage.Phase{running: lineage.PhaseRunning, empty: lineage.PhaseRestoring}[state]
		return peerOf(survey.Reply{Description: lineage.Description{Phase: phase, Cluster: cluster}})
	}
	for name, c := range map[string]struct {
		staged, reported uint64
		peers            []peer
		want             bool
	}{
		"all prepared":              {7, 7, []peer{at(empty, 7), at(empty, 7)}, true},
		"sole member":               {7, 7, nil, true},
		"restart after a commit":    {7, 0, []peer{at(running, 7), at(unreachable, 0)}, true},
		"restart before any commit": {7, 0, []peer{at(empty, 7)}, false},
		"nobody prepared":           {0, 0, []peer{at(empty, 0)}, false},
		"only a quorum":             {7, 7, []peer{at(empty, 7), at(unreachable, 7)}, false},
		"one still restores":        {7, 7, []peer{at(empty, 7), at(empty, 0)}, false},
		"different states":          {7, 7, []peer{at(empty, 7), at(empty, 9)}, false},
		"another cluster":           {7, 7, []peer{at(running, 9)}, false},
	} {
		r := &restorer{}
		r.prepared.Store(c.reported)
		if got := r.mayCommit(c.peers, c.staged); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// TestWaitingPeer: the operator must not be told to give up a server that waits with its data, even if another is down.
func TestWaitingPeer(t *testing.T) {
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	go func() {
		if conn, err := socket.Accept(); err == nil {
			newWaiter(t).Reject(conn)
			conn.Close()
		}
	}()
	asker := &restorer{Config: Config{Settings: &settings.Settings{}}, waiter: newWaiter(t)}
	starting := peerOf(asker.survey(t.Context(), socket.Addr().String()).Replies[0])
	down := peerOf(survey.Reply{Address: "a:1", Err: errors.New("connection refused")})

	withBackup := func(r *restorer, peers []peer) {
		r.archiveState.Store(uint64(lineage.ArchiveHasBackup))
		if err := r.step(t.Context(), peers); err != nil {
			t.Fatal(err)
		}
	}
	withoutBackup := func(r *restorer, peers []peer) { r.isEmptyForAll(peers) }
	for _, test := range []struct {
		wait           func(*restorer, []peer)
		peers          []peer
		want, unwanted string
	}{
		{withBackup, []peer{down}, "balsa backup restore", "its log"},
		{withBackup, []peer{down, starting}, "its log", "balsa backup restore"},
		{withoutBackup, []peer{down}, "start without", "its log"},
		{withoutBackup, []peer{down, starting}, "its log", "start without"},
	} {
		var log strings.Builder
		r := &restorer{waiter: newWaiter(t)}
		r.log = slog.New(slog.NewTextHandler(&log, nil))
		test.wait(r, test.peers)
		r.waiter.ClosePeers()
		if got := log.String(); !strings.Contains(got, test.want) || strings.Contains(got, test.unwanted) {
			t.Errorf("want %q without %q in %s", test.want, test.unwanted, got)
		}
	}
}

func TestUnlistedMembers(t *testing.T) {
	listed := []settings.Member{{Name: "a"}, {Name: "b"}}
	for second, ok := range map[string]bool{"b": true, "": true, "a": false, "c": false} {
		if got := unlistedMembers([]kv.MemberAttributes{{Name: "a"}, {Name: second}}, listed); (got == nil) != ok {
			t.Errorf("a and %q: %v", second, got)
		}
	}
}

func restoreEmpty(dir string) error {
	return node.InitDataDir(node.Config{Dir: dir, ID: 1, Members: []node.Member{{ID: 1, Address: "127.0.0.1:1"}}},
		node.InitialState{Write: func(io.Writer) error { return nil }})
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestInterruptedCommit stops a commit after each rename.
func TestInterruptedCommit(t *testing.T) {
	for moved, names := 0, []string(nil); moved <= len(names); moved++ {
		dir := t.TempDir()
		s := staging(dir)
		check(t, s.prepare("outdated", restoreEmpty))
		check(t, s.prepare("plan", restoreEmpty))
		in := datadir.Install{FS: vfs.OS(), Dir: string(s), Layout: datadir.Restore}
		if check(t, in.Finish()); !hasNoIdentity(dir) || !s.has("plan") {
			t.Fatal("a restart has not kept the prepared directory staged")
		}
		want := s.cluster()
		check(t, s.rename(s.prepared(), "committed"))
		names, _ = vfs.OS().List(s.path("committed"))
		names = slices.DeleteFunc(names, func(name string) bool { return name == "lock" })
		for _, name := range names[:moved] {
			check(t, os.Rename(filepath.Join(s.path("committed"), name), filepath.Join(dir, name)))
		}
		check(t, in.Finish())
		got, _ := vfs.OS().List(dir)
		if cluster, _, err := balsa.DataDirOwner(dir); cluster != want || !slices.Equal(got, names) {
			t.Errorf("after %d renames: %q, %v", moved, got, err)
		}
	}
}

func TestDirectoryWithoutIdentity(t *testing.T) {
	dir := t.TempDir()
	check(t, os.Mkdir(filepath.Join(dir, "wal"), 0o700))
	check(t, os.WriteFile(filepath.Join(dir, "wal", "wal-0000000000000001"), []byte("entries"), 0o600))
	if staging(dir).prepare("plan", restoreEmpty) == nil {
		t.Error("restored beside a WAL")
	}
}

// TestDanglingWALLink: the link's target may be on a disk that is not mounted.
func TestDanglingWALLink(t *testing.T) {
	dir := t.TempDir()
	check(t, os.Symlink(filepath.Join(t.TempDir(), "unmounted"), filepath.Join(dir, "wal")))
	if staging(dir).prepare("plan", restoreEmpty) == nil {
		t.Error("restored beside a WAL that cannot be read")
	}
}

// TestEmptySubdirectory: the steps of a recovery leave such a directory, because it may be a mount point.
func TestEmptySubdirectory(t *testing.T) {
	for _, left := range []string{"wal", "wal/lost+found", "snapshots/lost+found", "store"} {
		dir := t.TempDir()
		check(t, os.MkdirAll(filepath.Join(dir, left), 0o700))
		check(t, staging(dir).prepare("plan", restoreEmpty))
		if check(t, staging(dir).commit(memberdir.Dirs{FS: vfs.OS(), Data: dir})); hasNoIdentity(dir) {
			t.Errorf("nothing was restored beside %s", left)
		}
	}
}

func hasNoIdentity(dir string) bool {
	_, _, err := balsa.DataDirOwner(dir)
	return errors.Is(err, fs.ErrNotExist)
}

func newWaiter(t *testing.T) *waiting.Waiter {
	ports := waiting.NewPorts(settings.Settings{}.WithDefaults(), settings.Deps{Logger: slog.Default()}, nil)
	t.Cleanup(ports.Close)
	return ports.NewWaiter(t.Context())
}
