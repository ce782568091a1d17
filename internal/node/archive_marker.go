package node

import (
	"cmp"
	"context"
	"hash/fnv"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/raft"
)

// Location returns a hash of the archive's URL or directory. All stores that an application implements have the same
// one, because nothing tells another store from one that was emptied.
func (a *Archive) Location() uint64 {
	h := fnv.New64a()
	h.Write([]byte(cmp.Or(a.Settings.URL, objstore.DirOf(a.Store))))
	return h.Sum64()
}

// backupMarker implements archive.Marker.
type backupMarker struct {
	record  *backupRecord
	group   raft.GroupID // zero, except in a host
	archive uint64
	ask     func(context.Context, peerquery.BackupQuery) bool
	isSet   atomic.Bool
}

func (n *Node[C, R]) loadBackupMarker(a *Archive, group GroupID, logger *slog.Logger) *backupMarker {
	m := &backupMarker{record: n.backups, archive: a.Location(), ask: n.askForBackup}
	if group != 0 {
		m.group = n.number
	}
	exists, err := m.record.has(m.group, m.archive)
	if err != nil {
		logger.Warn("failed to read whether the archive has had a backup; assuming that it has", "error", err)
	}
	m.isSet.Store(exists || err != nil)
	return m
}

func (m *backupMarker) IsSet() bool { return m.isSet.Load() }

func (m *backupMarker) Set() {
	m.isSet.Store(true)
	m.record.set(m.group, m.archive)
}

func (m *backupMarker) AskPeers(ctx context.Context) {
	if m.ask(ctx, peerquery.BackupQuery{Archive: m.archive, IsKnown: m.IsSet()}) {
		m.Set()
	}
}

// askForBackup reports whether any connected member of the group knows of a backup.
func (n *Node[C, R]) askForBackup(ctx context.Context, q peerquery.BackupQuery) bool {
	ctx, cancel := context.WithTimeout(ctx, n.config.rtt().Timeout(2*time.Second, rtt.Query))
	defer cancel()
	var isKnown atomic.Bool
	var asked sync.WaitGroup
	members := n.group.Status().Configuration
	for id, address := range n.runtime.Transport.ConnectedAt() {
		if _, isMember := members.Member(id); !isMember {
			continue
		}
		asked.Go(func() {
			if n.runtime.PeerAt(ctx, address).KnowsBackup(n.cluster(), n.number, q) {
				isKnown.Store(true)
			}
		})
	}
	asked.Wait()
	return isKnown.Load()
}

// knowsBackup responds to askForBackup. Anyone can send a query, so this member believes only the responses to its own.
func (p *shared) knowsBackup(group raft.GroupID, q peerquery.BackupQuery) bool {
	stored, ok := p.uploaders.Load(group)
	if !ok {
		return false
	}
	u := stored.(*archive.Runner)
	m := u.Marker().(*backupMarker)
	if m.archive != q.Archive {
		return false
	}
	if q.IsKnown && !m.IsSet() {
		u.AskPeersSoon()
	}
	return m.IsSet()
}
