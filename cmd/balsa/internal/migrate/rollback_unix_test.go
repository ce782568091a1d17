//go:build unix

package migrate

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testrestore"
	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/server/storemachine"
	"github.com/balsa-raft/balsa/internal/storage/nosyncfs"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/internal/store/revclock"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// copyingEtcdutl restores "snapshot restore FILE --data-dir DIR" as DIR's db.
const copyingEtcdutl = `#!/bin/sh
mkdir -p "$5/member/snap" "$5/member/wal" && cp "$3" "$5/member/snap/db"
`

// runMember leaves the directory of a sole member that has run with this state.
func runMember(t *testing.T, dir string, state *kv.Store) {
	synctest.Test(t, func(t *testing.T) {
		config := node.Config{
			Dir: dir, FS: nosyncfs.OS(), ID: 1, Members: []node.Member{{ID: 1, Address: "a:1"}},
			Network: memnet.New().Host("a"), Logger: slog.New(slog.DiscardHandler),
		}
		if err := testrestore.Restore(config, state, testrestore.Options{IsExactCopy: true}); err != nil {
			t.Fatal(err)
		}
		n, err := node.Open(t.Context(), config, storemachine.New(teststore.New(t)))
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close()
		time.Sleep(5 * time.Second)
	})
}

// rollbackHost has a data directory, and perhaps a snapshot file.
type rollbackHost struct {
	*testing.T
	dir, file, etcdutl string
}

// newRollbackHost takes the commands of the file and of the member, each of which may be nil.
func newRollbackHost(t *testing.T, file, member []kv.Command) rollbackHost {
	if runtime.GOOS != "linux" && runtime.GOOS != "darwin" {
		t.Skip("no directory is known to be the original")
	}
	work := t.TempDir()
	h := rollbackHost{T: t, dir: filepath.Join(work, "data"), etcdutl: filepath.Join(work, "etcdutl")}
	h.check(os.WriteFile(h.etcdutl, []byte(copyingEtcdutl), 0o700))
	if file != nil {
		r := storeAfter(t, file...).Revisions()
		defer r.Close()
		h.file = filepath.Join(work, "file")
		h.check(offline.WriteRevisions(r, h.file))
	}
	if member != nil {
		runMember(t, h.dir, storeAfter(t, member...))
		h.check(datadir.MarkOriginal(nosyncfs.OS(), h.dir))
	}
	return h
}

func (h rollbackHost) check(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

// rollBack returns the output of the command.
func (h rollbackHost) rollBack(cluster string, flags ...string) (string, error) {
	var out strings.Builder
	app := cli.New("test")
	app.Stdout, app.Stderr, app.Environ = &out, io.Discard, func() []string { return nil }
	cmd := rollbackCommand(app)
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	cmd.SetArgs(append(flags, "--from="+h.file, "--etcdutl", h.etcdutl, "--data-dir", h.dir,
		"--", "--name=a", "--initial-advertise-peer-urls=http://a:1", "--initial-cluster="+cluster))
	err := cmd.ExecuteContext(h.Context())
	return out.String(), err
}

func asCopy(h rollbackHost) error { return os.Remove(filepath.Join(h.dir, "original")) }

func asFenced(h rollbackHost) error {
	m, err := datadir.ReadManifest(nosyncfs.OS(), h.dir)
	return errors.Join(err, datadir.Fence(nosyncfs.OS(), h.dir, m.ClusterID, 99))
}

func asReplacing(h rollbackHost) error {
	return os.WriteFile(filepath.Join(h.dir, datadir.ReplacingName), nil, 0o600)
}

const soleCluster, clusterOfTwo = "a=http://a:1", "a=http://a:1,b=http://b:1"

// The member has lease 7, with the key of a lock. A file may lack a later lock of it.
var (
	withLock      = []kv.Command{grant(7), put("lock", 7)}
	withLaterLock = []kv.Command{grant(7), put("lock", 7), put("later", 7)}
)

func TestWhenARollbackEndsLeases(t *testing.T) {
	ended := []kv.Command{grant(7), put("lock", 7), newHistory(true)}
	for name, test := range map[string]struct {
		file, member   []kv.Command
		edit           func(rollbackHost) error
		cluster, flags string
		keeps          bool
	}{
		"a file with every write":  {withLock, withLock, nil, soleCluster, "", true},
		"an older file":            {withLock, withLaterLock, nil, soleCluster, "", false},
		"beside a copy":            {withLock, withLock, asCopy, soleCluster, "", false},
		"beside a replacement":     {withLock, withLock, asReplacing, soleCluster, "", false},
		"on one of two hosts":      {withLock, withLock, nil, clusterOfTwo, "", false},
		"on an empty host":         {withLock, nil, nil, soleCluster, "", false},
		"the operator keeps them":  {withLock, nil, nil, clusterOfTwo, "--keep-leases", true},
		"without a file":           {nil, withLock, nil, soleCluster, "", true},
		"a restore has ended them": {nil, ended, nil, soleCluster, "", false},
	} {
		h := newRollbackHost(t, test.file, test.member)
		if test.edit != nil {
			h.check(test.edit(h))
		}
		out, err := h.rollBack(test.cluster, strings.Fields(test.flags)...)
		h.check(err)
		etcd, info, err := backup.Read(etcddata.DBPath(h.dir), backup.Options{})
		h.check(err)
		_, keeps := etcd.Lease(7)
		isComplete := info.Leases == 1 && info.Keys == 1 && info.Revision > revclock.Margin
		if keeps != test.keeps || !isComplete || strings.Contains(out, "Leases that have ended: 1.") == keeps {
			t.Errorf("%s: lease 7 exists: %t, in %+v\n%s", name, keeps, info, out)
		}
	}
}

// TestRejectedRollbacks: etcd would lack acknowledged writes, or reuse a revision.
func TestRejectedRollbacks(t *testing.T) {
	for name, test := range map[string]struct {
		file       []kv.Command
		edit       func(rollbackHost) error
		flag, want string
	}{
		"a fenced member": {nil, asFenced, "", "may lack acknowledged writes"},
		"a replacement":   {nil, asReplacing, "", "may lack acknowledged writes"},
		"a lost log": {
			nil, func(h rollbackHost) error { return os.RemoveAll(filepath.Join(h.dir, datadir.WALDir)) }, "",
			"may lack acknowledged writes",
		},
		"no bump":      {withLaterLock, nil, "--bump-revision=0", "must be positive"},
		"a small bump": {withLock, nil, "--bump-revision=1", "raise --bump-revision"},
	} {
		h := newRollbackHost(t, test.file, withLaterLock)
		if test.edit != nil {
			h.check(test.edit(h))
		}
		_, err := h.rollBack(soleCluster, strings.Fields(test.flag)...)
		if err == nil || !strings.Contains(err.Error(), test.want) || etcddata.IsDir(h.dir) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// TestTokenOfARollback: hosts with other data, other leases or other members must not form one cluster.
func TestTokenOfARollback(t *testing.T) {
	token := func(file []kv.Command, cluster string, flags ...string) string {
		h := newRollbackHost(t, file, nil)
		out, err := h.rollBack(cluster, flags...)
		h.check(err)
		return strings.Fields(out[strings.Index(out, "token"):])[1]
	}
	first := token(withLock, clusterOfTwo)
	if reordered := token(withLock, "b=http://b:1,a=http://a:1"); reordered != first {
		t.Errorf("equal hosts have the tokens %s and %s", first, reordered)
	}
	others := []string{
		token(withLaterLock, clusterOfTwo), token(withLock, clusterOfTwo, "--keep-leases"),
		token(withLock, clusterOfTwo+",b=http://c:1"),
	}
	if slices.Contains(others, first) {
		t.Errorf("the token %s is among %s", first, others)
	}
}

func storeAfter(t *testing.T, commands ...kv.Command) *kv.Store {
	t.Helper()
	s := memdisk.NewStore()
	for i, c := range commands {
		var response kv.Response
		entry := balsa.NewEntry(balsa.Index(i+1), 1, c, func(r kv.Response) { response = r })
		err := s.Apply(slices.Values([]balsa.Entry[kv.Command, kv.Response]{entry}))
		if err != nil || response.Err != nil {
			t.Fatal(err, response.Err)
		}
	}
	return s
}

func grant(id int64) kv.Command {
	return kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: id, TTL: 60}}
}

func put(key string, lease int64) kv.Command {
	return kv.Command{Put: &kv.PutRequest{Key: []byte(key), Lease: lease}}
}

func newHistory(endsLeases bool) kv.Command {
	return kv.Command{NewHistory: &kv.NewHistoryRequest{Cluster: 8, EndLeases: endsLeases}}
}
