package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testserver"
	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
	"github.com/balsa-raft/balsa/internal/server/instance"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

const leftOver = "snap-0000000000000001-0000000000000001-0000000000000001.tmp"

// stopped is the data directory of a stopped member, with all that a crash can leave for a start to clean up.
type stopped struct {
	dir, peer string
	cluster   uint64
	keys      int
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func stoppedValue(i int) []byte { return fmt.Appendf(nil, "%0200d", i) }

// snapshotting is a store that can take full snapshots, as earlier releases did for a store without leases or users.
type snapshotting struct {
	*kv.Store
	isFull bool
}

func (s snapshotting) KeepsAlone() (int64, bool) { return s.Size(), !s.isFull }

// newStopped makes the directory. With a lease, the store has the only copy of the keys. Without, a snapshot has them.
func newStopped(t *testing.T, lease bool, others ...balsa.Member) *stopped {
	s := &stopped{dir: t.TempDir(), peer: loopback.Address(t)}
	d, err := disk.Open(disk.Options{Dir: filepath.Join(s.dir, loader.StoreDir), CacheBytes: 1 << 20,
		Deterministic: true})
	noError(t, err)
	st, err := kv.Open(d, 1<<20)
	noError(t, err)
	self := balsa.Member{ID: 1, Address: s.peer}
	n, err := balsa.Open[kv.Command, kv.Response](t.Context(), balsa.Config{
		Dir: s.dir, ID: 1, Members: []balsa.Member{self}, SnapshotLogBytes: 2000, LogTailBytes: 500,
		HeartbeatInterval: 5 * time.Millisecond, ElectionTimeout: 50 * time.Millisecond,
		Logger: slog.New(slog.DiscardHandler),
	}, snapshotting{st, !lease})
	noError(t, err)
	if lease {
		_, err = n.Propose(t.Context(), kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: 1, TTL: 9000}})
		noError(t, err)
	}
	for ; n.Status().FirstIndex < 30; s.keys++ {
		put := &kv.PutRequest{Key: fmt.Appendf(nil, "k%05d", s.keys), Value: stoppedValue(s.keys)}
		_, err = n.Propose(t.Context(), kv.Command{Put: put})
		noError(t, err)
	}
	if len(others) > 0 {
		noError(t, n.ChangeMembers(t.Context(), balsa.Change{Members: append(others, self)}))
	}
	s.cluster = n.Status().Cluster
	noError(t, errors.Join(n.Close(), st.Close()))
	for _, name := range []string{
		"epoch.new", "wal/wal-prepare.tmp", "offers/" + leftOver, "copies/" + leftOver, "store/store-1/009999.sst",
		"store/store-7/000004.sst", "audit.log",
	} {
		name = filepath.Join(s.dir, name)
		noError(t, errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte("torn"), 0o600)))
	}
	return s
}

func (s *stopped) clone(t *testing.T) *stopped {
	c := *s
	c.dir = t.TempDir()
	noError(t, os.CopyFS(c.dir, os.DirFS(s.dir)))
	return &c
}

var fileHashSeed = maphash.MakeSeed()

// files returns the hash of each file by its name, and the directories.
func (s *stopped) files(t *testing.T) map[string]uint64 {
	all := map[string]uint64{}
	noError(t, fs.WalkDir(os.DirFS(s.dir), ".", func(name string, e fs.DirEntry, err error) error {
		if all[name] = 0; err != nil || e.IsDir() {
			return err
		}
		if e.Type() == fs.ModeSymlink {
			target, err := os.Readlink(filepath.Join(s.dir, name))
			all[name] = maphash.String(fileHashSeed, target)
			return err
		}
		f, err := os.Open(filepath.Join(s.dir, name))
		if err != nil {
			return err
		}
		defer f.Close()
		var h maphash.Hash
		h.SetSeed(fileHashSeed)
		_, err = io.Copy(&h, f)
		all[name] = h.Sum64()
		return err
	}))
	return all
}

func (s *stopped) expectFiles(t *testing.T, before map[string]uint64, cause any) {
	t.Helper()
	after := s.files(t)
	all := maps.Clone(before)
	maps.Copy(all, after)
	for name := range all {
		_, was := before[name]
		if _, is := after[name]; was != is || before[name] != after[name] {
			t.Errorf("%s was changed by a start that failed with: %v", name, cause)
		}
	}
}

func (s *stopped) manifest(t *testing.T) string {
	names, _ := filepath.Glob(filepath.Join(s.dir, "store/store-1/MANIFEST-*"))
	if len(names) != 1 {
		t.Fatal(names)
	}
	return names[0]
}

// tearManifest cuts into the second record: the store has no keys then, and no record says that it had any.
func (s *stopped) tearManifest(t *testing.T) { noError(t, os.Truncate(s.manifest(t), 50)) }

func (s *stopped) config(log *proctest.Buffer) testserver.Config {
	c := testserver.Config{
		Settings: settings.Settings{
			Name: "a", Dir: s.dir, ListenPeer: s.peer, ListenClients: []string{"127.0.0.1:0"},
			HeartbeatInterval: 5 * time.Millisecond, ElectionTimeout: 50 * time.Millisecond,
			AuditLog: filepath.Join(s.dir, "audit.log"),
		},
		Identity: settings.Identity{ID: 1, Join: s.cluster},
		Deps:     settings.Deps{Logger: slog.New(slog.NewTextHandler(log, nil))},
	}
	loader.UseDiskStore(&c.Settings, &c.Deps, 1<<20, 1<<20)
	return c
}

// start returns the error of a start, which must have changed nothing. A start that succeeds must serve all keys, or
// report corruption.
func (s *stopped) start(t *testing.T, change func(*testserver.Config)) error {
	t.Helper()
	before, config := s.files(t), s.config(&proctest.Buffer{})
	if change != nil {
		change(&config)
	}
	srv, err := testserver.Open(t.Context(), config)
	if err != nil {
		s.expectFiles(t, before, err)
		return err
	}
	defer srv.Close()
	select {
	case <-srv.Ready():
		err = s.readAll(t, srv)
	case <-srv.Done():
		err = srv.Err()
	case <-time.After(clitest.Timeout):
		t.Fatal("the member is not ready")
	}
	if err != nil && !strings.Contains(fmt.Sprint(err, srv.Err()), "is corrupt") {
		t.Errorf("the member has started, and fails with %v", err)
	}
	return nil
}

func (s *stopped) readAll(t *testing.T, srv *instance.Server) error {
	conn, err := grpc.NewClient(srv.Addrs()[0].String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	noError(t, err)
	defer conn.Close()
	got, err := pb.NewKVClient(conn).Range(t.Context(), &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")})
	if err == nil && len(got.Kvs) != s.keys {
		t.Errorf("%d of %d keys are served", len(got.Kvs), s.keys)
	}
	for i, kv := range got.GetKvs() {
		if !bytes.Equal(kv.Value, stoppedValue(i)) {
			t.Errorf("%s is %q", kv.Key, kv.Value)
		}
	}
	return err
}

// sweep corrupts the last file of each kind: it deletes it, truncates it, and flips bits at the given number of
// offsets.
func (s *stopped) sweep(t *testing.T, offsets int) {
	kinds, numbers := map[string]string{}, regexp.MustCompile(`[0-9a-f]{6,}`)
	content := map[string][]byte{}
	for _, name := range slices.Sorted(maps.Keys(s.files(t))) {
		b, err := os.ReadFile(filepath.Join(s.dir, name))
		used := bytes.TrimRight(b, "\x00")
		if err == nil && string(b) != "torn" && (len(used) > 0 || len(b) == 0) && !strings.HasSuffix(name, "lock") {
			kinds[numbers.ReplaceAllString(name, "N")], content[name] = name, b
		}
	}
	for _, name := range slices.Sorted(maps.Values(kinds)) {
		try := func(what string, b []byte) {
			t.Run(name+"/"+what, func(t *testing.T) {
				c := s.clone(t)
				noError(t, os.Remove(filepath.Join(c.dir, name)))
				if b != nil {
					noError(t, os.WriteFile(filepath.Join(c.dir, name), b, 0o600))
				}
				err := c.start(t, nil)
				number, _, _ := strings.Cut(filepath.Base(name), ".")
				text := strings.ReplaceAll(fmt.Sprint(err), c.dir, "") // which has the name of the test
				if err != nil && b != nil && (!strings.Contains(text, number) ||
					!strings.Contains(text, "restore a backup") || strings.Contains(text, "\n")) {
					t.Errorf("the error is not one line with the file and what to do: %v", err)
				}
			})
		}
		try("deleted", nil)
		b := content[name]
		used := len(bytes.TrimRight(b, "\x00"))
		for i := 0; i < min(offsets, used); i++ {
			at := used * (2*i + 1) / (2 * min(offsets, used))
			if i%3 == 0 {
				try(fmt.Sprint("truncated at ", at), b[:at])
			}
			flipped := bytes.Clone(b)
			flipped[at] ^= 1 << (i % 8)
			try(fmt.Sprint("bit at ", at), flipped)
		}
	}
}

func TestStartOnCorruptFiles(t *testing.T) {
	long.Test(t)
	t.Parallel()
	newStopped(t, true).sweep(t, 1)
}

func TestStartOnCorruptFilesDensely(t *testing.T) {
	long.Test(t)
	t.Parallel()
	newStopped(t, true).sweep(t, 9)
	newStopped(t, false).sweep(t, 2)
}

// TestStartWithWrongSettings also covers a store that must first be built from a snapshot, as after an upgrade from
// 0.1.0.
func TestStartWithWrongSettings(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)
	defer taken.Close()
	s, old := newStopped(t, true), newStopped(t, false)
	noError(t, os.RemoveAll(filepath.Join(old.dir, loader.StoreDir)))
	for want, change := range map[string]func(*testserver.Config){
		"for peers":          func(c *testserver.Config) { c.ListenPeer = taken.Addr().String() },
		"already in use":     func(c *testserver.Config) { c.ListenClients = []string{taken.Addr().String()} },
		"belongs to cluster": func(c *testserver.Config) { c.Join++ },
		"belongs to member":  func(c *testserver.Config) { c.ID++ },
		"audit log":          func(c *testserver.Config) { c.AuditLog = filepath.Join(c.Dir, "identity", "log") },
	} {
		for _, s := range []*stopped{s, old} {
			if err := s.start(t, change); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
	}
	// The end of the snapshot is checked first, and its blocks only when they are read.
	corrupt := old.clone(t)
	names, _ := filepath.Glob(filepath.Join(corrupt.dir, "snapshots", "*"))
	b, err := os.ReadFile(names[len(names)-1])
	b[len(b)/2] ^= 1
	noError(t, errors.Join(err, os.WriteFile(names[len(names)-1], b, 0o600)))
	if err := corrupt.start(t, nil); err == nil || !strings.Contains(err.Error(), "block checksum") {
		t.Errorf("with a corrupt snapshot: %v", err)
	}
	noError(t, errors.Join(s.start(t, nil), old.start(t, nil)))
	for _, name := range []string{"store/store-7", "epoch.new", "offers/" + leftOver} {
		if _, err := os.Stat(filepath.Join(s.dir, name)); err == nil {
			t.Errorf("%s is left after a start", name)
		}
	}
}

// TestSurvivorWithTornManifest: a member that waits for others to send it the keys may have the last copy of them.
func TestSurvivorWithTornManifest(t *testing.T) {
	t.Parallel()
	s := newStopped(t, true, balsa.Member{ID: 2, Address: loopback.Address(t), Learner: true})
	s.tearManifest(t)
	store := &stopped{dir: filepath.Join(s.dir, loader.StoreDir)}
	before, log := store.files(t), &proctest.Buffer{}
	srv, err := testserver.Open(t.Context(), s.config(log))
	noError(t, err)
	await(t, "the member to lead", func() bool { return srv.Status().Leader == 1 })
	noError(t, srv.Close())
	store.expectFiles(t, before, "nothing")
	line := regexp.MustCompile("level=ERROR.*lost its state.*" + regexp.QuoteMeta(s.manifest(t)))
	if !line.MatchString(log.String()) {
		t.Errorf("the log does not name the MANIFEST:\n%s", log)
	}
}

// TestForceNewClusterThatFails: the directory stays a member of its cluster.
func TestForceNewClusterThatFails(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)
	defer taken.Close()
	whole := newStopped(t, true, balsa.Member{ID: 2, Address: loopback.Address(t), Learner: true})
	torn, forced := whole.clone(t), whole.clone(t)
	torn.tearManifest(t)
	_, err = balsa.ForceNewCluster(context.Background(),
		balsa.Config{Dir: forced.dir, Logger: slog.New(slog.DiscardHandler)}, true)
	noError(t, err)
	const force = "--force-new-cluster"
	for _, c := range []struct {
		s    *stopped
		want string
		args []string
	}{
		{torn, torn.manifest(t), []string{force}},
		{whole, "is in use by", []string{force, "--listen-peer-urls", "http://" + taken.Addr().String()}},
		{whole, "is in use by", []string{force, "--listen-client-urls", "http://" + taken.Addr().String()}},
		{forced, "is in use by", []string{"--listen-client-urls", "http://" + taken.Addr().String()}},
	} {
		args := []string{"server", "--data-dir", c.s.dir}
		for _, flag := range []string{"--listen-peer-urls", "--listen-client-urls"} {
			if !slices.Contains(c.args, flag) {
				args = append(args, flag, "http://"+loopback.Address(t))
			}
		}
		before := c.s.files(t)
		got := try(t, "", append(args, c.args...)...)
		if got.code == cli.ExitOK || !strings.Contains(got.err, c.want) {
			t.Errorf("%v: %+v", c.args, got)
		}
		c.s.expectFiles(t, before, c.args)
	}
}

// TestDirectoryOfAHost: balsa folder lists the groups. Commands that need a server's keys reject the directory, and
// change nothing.
func TestDirectoryOfAHost(t *testing.T) {
	t.Parallel()
	s := &stopped{dir: t.TempDir(), peer: loopback.Address(t)}
	self := []balsa.Member{{ID: 1, Address: s.peer}}
	h, err := balsa.OpenHost(t.Context(), balsa.Config{
		Dir: s.dir, ID: 1, Members: self, Logger: slog.New(slog.DiscardHandler),
	})
	noError(t, err)
	n, err := balsa.StartGroup(t.Context(), h, balsa.GroupConfig{ID: 42, Members: self},
		teststore.Volatile(memdisk.NewStore()))
	noError(t, err)
	_, err = n.Read(t.Context(), balsa.Linearizable)
	noError(t, errors.Join(err, h.Close()))

	before := s.files(t)
	for want, format := range map[string]string{"Group 42: last entry": "simple", `"groups":{"42":`: "json"} {
		if got := try(t, "", "folder", s.dir, "-w", format); got.code != cli.ExitOK || !strings.Contains(got.out,
			want) {
			t.Errorf("%s: %+v", format, got)
		}
	}
	serve := []string{
		"server", "--data-dir", s.dir, "--listen-peer-urls", "http://" + s.peer,
		"--listen-client-urls", "http://" + loopback.Address(t),
	}
	for _, args := range [][]string{
		serve,
		append(slices.Clip(serve), "--force-new-cluster"),
		{"snapshot", "restore", s.dir, "--data-dir", filepath.Join(t.TempDir(), "new")},
	} {
		if got := try(t, "", args...); got.code == cli.ExitOK || !strings.Contains(got.err, "a host with many groups") {
			t.Errorf("%v: %+v", args, got)
		}
		s.expectFiles(t, before, args)
	}
}
