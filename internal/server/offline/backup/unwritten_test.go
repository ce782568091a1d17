package backup_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/server/storemachine"
	"github.com/balsa-raft/balsa/internal/storage/nosyncfs"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// dirAfter returns the data directory of a member that has run. Unless it is the only one, it has never had a leader.
func dirAfter(t *testing.T, members int, commands ...kv.Command) string {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		n, err := node.Open(t.Context(), node.Config{
			Dir: datadir.Nested(dir), FS: nosyncfs.OS(), ID: 1, Network: memnet.New().Host("a"),
			Members: []node.Member{{ID: 1, Address: "a:1"}, {ID: 2, Address: "b:1"}}[:members],
			Logger:  slog.New(slog.DiscardHandler),
		}, storemachine.New(teststore.New(t)))
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close()
		time.Sleep(5 * time.Second)
		for _, c := range commands {
			if result, err := n.Propose(t.Context(), c); err != nil || result.Value.Err != nil {
				t.Fatal(err, result.Value.Err)
			}
		}
	})
	if err := datadir.BlockEtcd(nosyncfs.OS(), datadir.Nested(dir)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// TestIsUnwritten: a server bootstraps beside such a directory, so any doubt counts as data.
func TestIsUnwritten(t *testing.T) {
	publish := kv.Command{Publish: &kv.MemberAttributes{ID: 1, Name: "a"}}
	if !backup.IsUnwritten(dirAfter(t, 1, publish)) {
		t.Error("a member without clients has data")
	}
	large := dirAfter(t, 1)
	padding := filepath.Join(datadir.Nested(large), "padding")
	if err := errors.Join(os.WriteFile(padding, nil, 0o600), os.Truncate(padding, 33<<20)); err != nil {
		t.Fatal(err)
	}
	withoutLog := dirAfter(t, 1, put("a", "b", 0))
	member := datadir.Nested(withoutLog)
	err := os.RemoveAll(filepath.Join(member, datadir.WALDir))
	if err := errors.Join(err, datadir.BlockEtcd(nosyncfs.OS(), member)); err != nil {
		t.Fatal(err)
	}
	deletion := kv.Command{DeleteRange: &kv.DeleteRangeRequest{Key: []byte("a")}}
	for name, dir := range map[string]string{
		"a key":         dirAfter(t, 1, put("a", "b", 0)),
		"a deleted key": dirAfter(t, 1, put("a", "b", 0), deletion),
		"a lease":       dirAfter(t, 1, kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: 1, TTL: 60}}),
		"a user":        dirAfter(t, 1, kv.Command{Auth: &auth.Change{Op: auth.UserAdd, User: "a", NoPassword: true}}),
		"a role":        dirAfter(t, 1, kv.Command{Auth: &auth.Change{Op: auth.RoleAdd, Role: "a"}}),
		"no entries":    dirAfter(t, 2),
		"too large":     large,
		"a lost WAL":    withoutLog,
		"etcd's keys":   unpackDataDir(t, versions[0]),
		"no member":     t.TempDir(),
	} {
		if backup.IsUnwritten(dir) {
			t.Errorf("%s: it counts as unwritten", name)
		}
	}
}
