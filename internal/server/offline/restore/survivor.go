package restore

import (
	"context"
	"errors"
	"math/rand/v2"
	"path/filepath"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/node/process"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// Survivor is a member of a recovered cluster.
type Survivor struct {
	Dir         string // temporary: the caller installs it
	ID          raft.NodeID
	Cluster     uint64   // the new one
	PreviousIDs []uint64 // the IDs of the clusters that it replaces
	Origin      datadir.Origin

	PeerKey    datadir.PeerKey // of the old directory
	HasPeerKey bool
	// BackupPolicy is the body of the old directory's datadir.BackupPolicyFile, or nil.
	BackupPolicy []byte
}

// keepOldFiles writes what the new directory takes over from the old one.
func (s Survivor) keepOldFiles() error {
	//mutant:false recovery-drops-the-backup-settings
	if s.BackupPolicy != nil {
		if err := datadir.BackupPolicyFile.Write(vfs.OS(), s.Dir, s.BackupPolicy); err != nil {
			return err
		}
	}
	//mutant:true recovery-drops-the-peer-key
	if !s.HasPeerKey {
		return nil
	}
	return datadir.WritePeerKey(vfs.OS(), s.Dir, s.PeerKey)
}

// Create creates the data directory of the survivor whose state is kept.
func (s Survivor) Create(ctx context.Context, state *kv.Store, members raft.Configuration, o Options) error {
	return s.create(ctx, members, o, func(w *workspace) (*kv.Store, error) { return w.copy(state, o.Verifying) })
}

// CreateFromArchive is Create with the newest state in a history, which must reach the target's index. The old cluster
// may have uploaded more since the plan was made.
func (s Survivor) CreateFromArchive(
	ctx context.Context, a *node.Archive, atLeast node.ArchiveTarget, members raft.Configuration, o Options,
) error {
	ranges, err := a.Ranges(ctx, 0)
	if err != nil {
		return err
	}
	target := atLeast
	for _, r := range ranges {
		if r.History == target.History {
			target.Index = max(target.Index, r.To.Index)
		}
	}
	return s.create(ctx, members, o, func(w *workspace) (*kv.Store, error) {
		store, from, err := w.replay(a, target)
		w.origin.Index, w.origin.Term = uint64(from.Index), uint64(from.Term)
		return store, err
	})
}

func (s Survivor) create(ctx context.Context, members raft.Configuration, o Options, load source) error {
	w := workspace{ctx: ctx, dir: s.Dir, origin: s.Origin, cluster: s.Cluster, previousIDs: s.PreviousIDs}
	j := &job{Options: o, workspace: w, files: vfs.OS(), needsSnapshot: true}
	_, err := j.run(load, func(unsynced vfs.FS, initial node.InitialState) error {
		// balsa.InitDataDir cannot list a learner that awaits its promotion.
		_, err := host.Bootstrap(unsynced, s.Dir, host.BootstrapData{
			Group: process.SoleGroup, ID: s.ID, ClusterID: node.Config{Members: []node.Member{{ID: s.ID}}}.Cluster(),
			Members: members, State: initial.Write, Install: initial.Install,
			Rand: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())),
		})
		return err
	})
	if err == nil {
		err = s.keepOldFiles()
	}
	if err != nil {
		return err
	}
	// Raft rejects initial members that await a promotion. It finds those in the snapshot.
	self, _ := members.Member(s.ID)
	return datadir.WriteInitialMembers(vfs.OS(), s.Dir, raft.Configuration{Members: []raft.Member{self}})
}

// CreateEmpty creates the data directory of a survivor that gets the state from its leader.
func (s Survivor) CreateEmpty() error {
	fsys := vfs.OS()
	if err := fsys.MkdirAll(s.Dir); err != nil {
		return err
	}
	manifest := datadir.Manifest{
		Identity: datadir.Identity{ClusterID: s.Cluster, Member: s.ID, Incarnation: rand.Uint64() | 1},
		// Without them, a --join that names the old cluster would stop the start.
		PreviousIDs: s.PreviousIDs[max(0, len(s.PreviousIDs)-datadir.PreviousIDsMax):],
	}
	// Without the marker, survivors that are configured as initial members could bootstrap an empty cluster.
	err := datadir.SetMarker(fsys, filepath.Join(s.Dir, datadir.ReplacingName), true)
	return errors.Join(err, s.Origin.Write(fsys, s.Dir, s.Cluster), manifest.Write(fsys, s.Dir), s.keepOldFiles())
}
