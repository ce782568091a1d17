package starter

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/instance"
	"github.com/balsa-raft/balsa/internal/server/listener/waiting"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/storage/cancelfs"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/storage/stagefs"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/raft"
)

// forceNewCluster turns the data directory into a new one-member cluster if --force-new-cluster is set, and otherwise
// records that it was not. It must run before anything reads the cluster ID from the directory or compares it with
// other servers'.
func forceNewCluster(ctx context.Context, c *loader.Server, ports *waiting.Ports, dir *datadir.Locked) error {
	if err := dryRun(ctx, c, ports, dir); err != nil {
		if m, _ := datadir.ReadManifest(dir, dir.Dir); c.ForceNew && m.Forced && c.ListenPeer != endpoint.Nowhere {
			// The flag may only have been left in place. The start repairs the member, or fails with the same error.
			c.Logger.Warn("ignored --force-new-cluster, which the last start had too", "error", err)
			return nil
		}
		return err
	}
	dataDir := node.Config{FS: dir, Dir: dir.Dir, TLS: c.PeerTLS, Logger: c.Logger, Network: c.Env.Network}
	isIsolated := c.ForceNew && c.ListenPeer == endpoint.Nowhere
	if isIsolated { // an application reads a copy, whose cluster may be running
		dataDir.Network = endpoint.NoNetwork{}
	}
	_, err := node.ForceNewCluster(ctx, dataDir, c.ForceNew)
	if err == nil && isIsolated {
		return checkSoleMember(dataDir)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return loader.Invalid("--force-new-cluster needs the data of a surviving member, and there is none in %s: "+
			"set --data-dir to its data directory, or omit the flag", c.Dir)
	}
	if err != nil && c.ForceNew {
		return fmt.Errorf("--force-new-cluster: %w", err)
	}
	return err
}

// checkSoleMember keeps a copy from running as the original member, if --force-new-cluster was ignored.
func checkSoleMember(dataDir node.Config) error {
	info, err := node.InspectDataDir(dataDir)
	if err == nil && len(info.Members) > 1 {
		return loader.Invalid("--listen-peer-urls is empty, but this cluster has other members, and " +
			"--force-new-cluster is ignored because the last start had it too: restart the original member " +
			"without it, and copy its data directory again")
	}
	return err
}

// dryRun returns the error that startup would hit after forceNewCluster has changed the data directory. That change is
// irreversible, so a survivor with a corrupt store must be rejected first.
func dryRun(ctx context.Context, c *loader.Server, ports *waiting.Ports, dir *datadir.Locked) (err error) {
	stage := stagefs.New(cancelfs.New(ctx, dir))
	defer stage.Discard()
	if c.ForceNew {
		_, err = host.ForceNewCluster(stage, dir.Dir, rand.Uint64()|1, func(host.DataDir) error { return nil })
	} else {
		err = host.ForgetNewCluster(stage, dir.Dir)
	}
	if err != nil || !stage.Changed() {
		return nil // forceNewCluster has the same error, or changes nothing
	}
	if err := checkOneGroup(c, dir); err != nil {
		return err
	}
	if err := dryRunRecovery(c, stage, dir.Dir); err != nil {
		return err
	}
	return dryRunPreflight(c, ports, dir)
}

// checkOneGroup rejects the directory of balsa.OpenHost.
func checkOneGroup(c *loader.Server, dir *datadir.Locked) error {
	if f, err := node.InspectDataDir(node.Config{FS: dir, Dir: dir.Dir}); err == nil && f.Groups != nil {
		return fmt.Errorf("%s is the data directory of a host with many groups, not of a server: choose another with "+
			"--data-dir", c.Dir)
	}
	return nil
}

// dryRunRecovery recovers the log, the snapshot and the store.
func dryRunRecovery(c *loader.Server, stage *stagefs.FS, dir string) error {
	disk, err := c.OpenStore()
	if err != nil {
		return err
	}
	defer disk.Close()
	if _, err := kv.Open(disk, 1); err != nil {
		return err
	}
	id, err := host.ReadIdentity(stage, dir)
	if err != nil {
		return err
	}
	hostConfig := host.Config{
		FS: stage, Dir: dir, ID: id.Member, ClusterID: id.ClusterID, Rand: rand.New(rand.NewPCG(1, 1)),
	}
	if !c.ForceNew { // otherwise a repair would commit the staged force, which no check of the quorum has preceded
		hostConfig.CommitStaged = stage.Commit
	}
	h, err := host.Open(hostConfig)
	if err != nil {
		return err
	}
	defer h.Close()
	config := raft.Config{HeartbeatTicks: 1, ElectionTicks: 10}
	if config.Configuration, err = h.InitialMembers(raft.Configuration{}); err != nil {
		return err
	}
	const group = 1 // the only group that balsa.Open creates
	_, err = h.Join(group, config, nopStateMachine{disk: disk})
	return err
}

// dryRunPreflight checks what the start needs besides the member's files. A start waits for free space.
func dryRunPreflight(c *loader.Server, ports *waiting.Ports, dir *datadir.Locked) error {
	anyMember := settings.Identity{ID: 1, Join: 1}
	err := instance.Preflight(instance.Params{
		Settings: &c.Settings, Identity: anyMember, Deps: c.Deps, Locked: dir, Listen: ports.Lend,
	})
	if err != nil && !platform.IsDiskFull(err) {
		return err
	}
	return ports.Bind()
}

// nopStateMachine is the state machine of a host that is never started. It reports the applied index of the store. It
// reads a snapshot only to verify its checksums. The host has already verified those of a checkpoint.
type nopStateMachine struct {
	host.Machine
	disk kv.Disk
}

func (nopStateMachine) Restore(r io.Reader) error {
	if _, ok := r.(*checkpoint.Received); ok {
		return nil
	}
	_, err := io.Copy(io.Discard, r)
	return err
}

func (s nopStateMachine) Features() host.Features {
	// Checkpoints has the files that the member has received and not restored yet. Without them the host
	// would report that the state is lost.
	return host.Features{Durable: s, Checkpoints: s.disk, Diagnosis: s.disk.Diagnosis}
}

func (s nopStateMachine) Applied() (raft.Index, raft.Term, error) {
	state := s.disk.State()
	return raft.Index(state.Index), raft.Term(state.Term), nil
}

func (nopStateMachine) Sync() error { return nil }
