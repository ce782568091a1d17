package instance

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// openNode starts the replicated store.
func (r *run) openNode(ctx context.Context, locked *datadir.Locked) (part.Node, part.Store, error) {
	if err := r.loadBackupPolicy(); err != nil {
		return nil, nil, err
	}
	sm, err := r.openStore()
	if err != nil {
		return nil, nil, err
	}
	st := sm.Store
	r.Health.IsBuildingResponse = st.IsBuildingResponse
	st.Observe(r.Metrics.ObserveApply)
	r.Disk.StoreBytes = st.Size
	config := r.nodeConfig(st)
	config.PeerKeys = r.peerKeySettings(st)
	config.Resume, config.Health, config.DefersReplay = r.resume, r.Health, true
	config.SetsArchive = r.BackupPolicy.MayInherit()
	n, err := node.OpenLocked(ctx, config, locked, r.describe(sm))
	err = r.explainLostState(n, err)
	if err != nil {
		return nil, nil, errors.Join(err, sm.Close())
	}
	if r.BackupPolicy.MayInherit() {
		r.BackupPolicy.SetArchive = n.SetArchive
	}
	r.LostArchiveEnd = n.LostArchiveEnd
	r.events, r.public = n, (*balsa.Node[kv.Command, kv.Response])(n)
	return storedNode{n, sm, r.repair}, st, nil
}

// nodeConfig returns the configuration of the node that replicates st.
func (r *run) nodeConfig(st part.Store) node.Config {
	var moved map[balsa.NodeID]string
	if r.Moved {
		moved = map[balsa.NodeID]string{}
		for _, m := range r.RaftMembers(r.Identity) {
			moved[m.ID] = m.Address
		}
	}
	return node.Config{
		FS: r.files, Dir: r.filesDir, ID: balsa.NodeID(r.ID), ClusterID: r.ClusterID,
		Members: r.RaftMembers(r.Identity), Join: r.Join, Addresses: moved, Seek: r.seek(st),
		Listen: r.ListenPeer, ListenAlso: r.ListenPeerAlso, Advertise: r.AdvertisePeer,
		Network: r.Env.Network, TLS: r.PeerTLS,
		HeartbeatInterval: r.HeartbeatInterval, ElectionTimeout: r.ElectionTimeout,
		// An encoded command is shorter than its request, except for a few bytes per operation.
		CommandBytesMax: max(2*r.MaxRequestBytes, host.DefaultCommandBytesMax),
		PendingBytesMax: r.pendingBytes(),
		Logger:          r.Logger, Progress: r.progress, Meter: r.Metrics, OnTransfer: r.Metrics.ObserveTransfer,
		AutoReplace: r.AutoReplace, AutoTransfer: true, Archive: r.BackupPolicy.Archive(),
		MaySnapshot: r.Disk.MaySnapshot, ScrubInterval: r.ScrubInterval, List: new(r.MemberList()),
		// Another cluster may still dial the address: one that the operator has overridden, or that of another test.
		HeedsOtherClusters: !r.UnsafeBootstrap && !r.UnsafeNoFsync,

		UnsafeBootstrap:  true, // package starter has decided
		SnapshotLogBytes: r.Env.LogBytes, LogTailBytes: r.Env.LogBytes,
	}
}

// progress reports the node's progress to the metrics and to Deps.Progress.
func (r *run) progress(p balsa.Progress) {
	r.Metrics.ObserveProgress(p)
	if r.Progress != nil {
		r.Progress(p)
	}
}

// seek returns the peer discovery callback. It yields all peer URLs of the other members (Raft knows only one each),
// and the results of Deps.Seek.
func (r *run) seek(st part.Store) func(context.Context) []string {
	return func(ctx context.Context) (addresses []string) {
		for _, m := range st.Members() {
			if m.ID != r.ID {
				addresses = append(addresses, etcdapi.PeerAddresses(m.PeerURLs)...)
			}
		}
		for _, m := range r.Members {
			if m.ID != r.ID {
				addresses = append(addresses, etcdapi.PeerAddresses(m.PeerURLs)...)
			}
		}
		if r.Seek != nil {
			addresses = append(addresses, r.Seek(ctx)...)
		}
		slices.Sort(addresses)
		return slices.Compact(addresses)
	}
}

// pendingBytes bounds uncommitted proposals. They outlive canceled calls, so no call's memory account covers them.
func (r *run) pendingBytes() int {
	return int(min(max(platform.GoLimit(r.GoMemoryBytes())/8, 16<<20), int64(host.DefaultPendingBytesMax)))
}

// storedNode is a node whose Close also closes its store.
type storedNode struct {
	*node.Node[kv.Command, kv.Response]
	sm     diagnosedStore
	repair *storeRepair
}

func (n storedNode) Close() error { return errors.Join(n.Node.Close(), n.sm.Close()) }

// closedOnce is a node with an idempotent Close. A member that stops itself closes it, and so does the server.
type closedOnce struct {
	part.Node
	close func() error
}

func (n closedOnce) Close() error { return n.close() }

// once is sync.OnceValue, except that later callers wait on a channel. In a testing/synctest bubble the clock does not
// advance while a goroutine waits for a mutex, so f would never return if it waits for a timer.
func once(f func() error) func() error {
	var started atomic.Bool
	var err error
	done := make(chan struct{})
	return func() error {
		if !started.Swap(true) {
			defer close(done) // also if f panics, or a deferred Close would hang
			err = f()
		} else {
			<-done
		}
		return err
	}
}
