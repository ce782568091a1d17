package autorestore

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/server/storemachine"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

func TestArchiveWithABackupIsNotEmpty(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		a := &node.Archive{Store: node.DirStore(dir)}
		n, err := node.Open(t.Context(), node.Config{
			ID: 1, Members: []node.Member{{ID: 1, Address: "a:1"}}, Dir: "data", FS: memfs.New(), Archive: a,
			Network: memnet.New().Host("a"), Logger: slog.New(slog.DiscardHandler),
		}, storemachine.New(teststore.New(t)))
		check(t, err)
		defer n.Close()
		time.Sleep(10 * time.Second)
	})
	a := &node.Archive{Store: node.DirStore(dir)}
	if err := CheckEmpty(t.Context(), a, "/backups"); err == nil || !strings.Contains(err.Error(), "has history") {
		t.Errorf("got %v", err)
	}
}

// TestWhoConfirmsAnEmptyArchive: the server at the address of member 2 responds as an empty one.
func TestWhoConfirmsAnEmptyArchive(t *testing.T) {
	for name, test := range map[string]struct {
		member  raft.NodeID // zero if it is down
		archive lineage.ArchiveState
		want    bool
	}{
		"the member":          {2, lineage.ArchiveEmpty, true},
		"another member":      {3, lineage.ArchiveEmpty, false},
		"this member":         {1, lineage.ArchiveEmpty, false},
		"it sees a backup":    {2, lineage.ArchiveHasBackup, false},
		"it has not read any": {2, 0, false},
		"nobody":              {},
	} {
		synctest.Test(t, func(t *testing.T) {
			network := memnet.New()
			l, err := network.Host("b").Listen(t.Context(), "tcp", "b:1")
			check(t, err)
			defer l.Close()
			if test.member == 0 {
				l.Close()
			}
			go func() {
				if conn, err := l.Accept(); err == nil {
					waitsAs(test.member, test.archive)(conn)
					conn.Close()
				}
			}()
			r := &restorer{waiter: newWaiter(t), log: slog.New(slog.DiscardHandler)}
			defer r.waiter.ClosePeers()
			r.Settings, r.Env.Network = settings.Settings{}.WithDefaults(), network.Host("a")
			r.self = node.Config{ID: 1, Members: []node.Member{{ID: 1, Address: "a:1"}, {ID: 2, Address: "b:1"}}}
			peers := r.queryAll(t.Context())
			if got := r.isEmptyForAll(peers); got != test.want || peers[0].mayHaveData() == (test.member == 2) {
				t.Errorf("%s: got %t, for %+v", name, got, peers)
			}
		})
	}
}
