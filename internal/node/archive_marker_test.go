package node

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestBackupMarkerOnAFailingDisk: an error is no evidence of a new archive, and a failed write is repeated.
func TestBackupMarkerOnAFailingDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, files := soleConfig(), memfs.New()
		c.FS = files
		var fails atomic.Bool
		files.SetHook(func(_ memfs.Op, name string) error {
			if fails.Load() && strings.Contains(name, "facts") {
				return syscall.EIO
			}
			return nil
		})
		n, err := Open(t.Context(), c, NewStateMachine(echoMachine{}))
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close()
		load := func(dir string, group GroupID) *backupMarker {
			n.backups = &backupRecord{fs: files, dir: n.config.Dir, logger: n.config.Logger} // as after a restart
			return n.loadBackupMarker(&Archive{Store: DirStore(dir)}, group, c.Logger)
		}
		m := load("a", 0)
		fails.Store(true)
		if m.IsSet() || !load("a", 0).IsSet() {
			t.Errorf("a new marker is set: %t; an unreadable one: %t", m.IsSet(), load("a", 0).IsSet())
		}
		m.Set()
		fails.Store(false)
		if !m.IsSet() || load("a", 0).IsSet() {
			t.Errorf("after a failed write, it is set: %t; after a restart: %t", m.IsSet(), load("a", 0).IsSet())
		}
		if m.Set(); !load("a", 0).IsSet() {
			t.Error("the write was not repeated")
		}
		if load("b", 0).IsSet() || load("a", 7).IsSet() {
			t.Error("it counts for another archive, or another group")
		}
	})
}

// TestWhoKnowsOfABackup: no upload succeeds, so only the test sets a marker.
func TestWhoKnowsOfABackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		members := []Member{{ID: 1, Address: "a:1"}, {ID: 2, Address: "b:1"}}
		var nodes []*Node[string, string]
		for _, m := range members {
			c := soleConfig()
			c.ID, c.Members, c.Network = m.ID, members, network.Host(m.Address[:1])
			c.Archive, _ = archiveIn("empty")
			n, err := Open(t.Context(), c, NewStateMachine(echoMachine{}))
			if err != nil {
				t.Fatal(err)
			}
			defer n.Abort()
			nodes = append(nodes, n)
		}
		time.Sleep(2 * archiveCheckInterval)
		markerOf := func(n *Node[string, string]) *backupMarker { return n.uploader.Load().Marker().(*backupMarker) }
		n, own, peers := nodes[0], markerOf(nodes[0]), markerOf(nodes[1])
		location := own.archive
		n.knowsBackup(n.number, peerquery.BackupQuery{Archive: location, IsKnown: true})
		own.AskPeers(t.Context())
		if time.Sleep(time.Second); own.IsSet() || peers.IsSet() {
			t.Fatal("a query has set a marker")
		}
		own.Set()
		if n.knowsBackup(n.number, peerquery.BackupQuery{Archive: location + 1}) ||
			n.knowsBackup(n.number+1, peerquery.BackupQuery{Archive: location}) {
			t.Error("it knows a backup in another archive, or of another group")
		}
		own.AskPeers(t.Context())
		if synctest.Wait(); !peers.IsSet() {
			t.Error("the peer has not asked in turn")
		}
	})
}
