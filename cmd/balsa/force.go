package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math/rand/v2"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/internal/cancelfs"
	"github.com/balsa-raft/balsa/internal/stagefs"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/server"
	"github.com/balsa-raft/balsa/server/bootstrap"
	"github.com/balsa-raft/balsa/transport"
	"github.com/balsa-raft/balsa/vfs"
)

// forceNewCluster makes the data folder a new cluster of this member alone, if --force-new-cluster asks for it. If
// not, it notes that this start has not asked. It must come before everything that asks the folder or other
// servers which cluster this is.
func (c *serverSettings) forceNewCluster(ctx context.Context, log *slog.Logger) error {
	if err := c.dryRun(ctx); err != nil {
		return startError(c.explainStore(err))
	}
	folder := balsa.Config{Dir: c.config.Dir, TLS: c.config.PeerTLS, Logger: log}
	_, err := balsa.ForceNewCluster(ctx, folder, c.forceNew)
	if errors.Is(err, fs.ErrNotExist) {
		return inputError("--force-new-cluster goes on with the data of a member that has survived, and there is "+
			"none in %s: name its folder with --data-dir, or leave the flag out", c.config.Dir)
	}
	if err != nil && c.forceNew {
		return fmt.Errorf("--force-new-cluster: %w", err)
	}
	return err
}

// dryRun returns the error that the start would have after forceNewCluster has changed the data directory. There is no
// way back to the old cluster from there, so a survivor with a corrupt store must be rejected before.
func (c *serverSettings) dryRun(ctx context.Context) (err error) {
	stage := stagefs.New(cancelfs.New(ctx, vfs.OS()))
	defer stage.Discard()
	if c.forceNew {
		_, err = host.ForceNewCluster(stage, c.config.Dir, rand.Uint64()|1, func(host.Folder) error { return nil })
	} else {
		err = host.ForgetNewCluster(stage, c.config.Dir)
	}
	if err != nil || !stage.Changed() {
		return nil // forceNewCluster has the same error, or changes nothing
	}
	if f, err := balsa.ReadFolder(balsa.Config{Dir: c.config.Dir}); err == nil && f.Groups != nil {
		return fmt.Errorf("%s is the data directory of a host with many groups, not of a server: "+
			"name another one with --data-dir", c.config.Dir)
	}
	if err := c.dryRunRecovery(stage); err != nil {
		return err
	}
	return c.dryRunListeners(ctx)
}

// dryRunRecovery recovers the log, the snapshot and the store.
func (c *serverSettings) dryRunRecovery(stage vfs.FS) error {
	var machine host.Machine = idleMachine{}
	if c.config.OpenStore != nil {
		disk, err := c.config.OpenStore()
		if err != nil {
			return err
		}
		defer disk.Close()
		if _, err := kv.Open(disk, 1); err != nil {
			return err
		}
		machine = idleStore{disk: disk}
	}
	id, err := host.ReadIdentity(stage, c.config.Dir)
	if err != nil {
		return err
	}
	h, err := host.Open(host.Config{
		FS: stage, Dir: c.config.Dir, ID: id.Member, ClusterID: id.ClusterID, Rand: rand.New(rand.NewPCG(1, 1)),
	})
	if err != nil {
		return err
	}
	defer h.Close()
	config := raft.Config{HeartbeatTicks: 1, ElectionTicks: 10}
	if config.Configuration, err = h.Founders(raft.Configuration{}); err != nil {
		return err
	}
	const group = 1 // the only one of balsa.Open
	_, err = h.Join(group, config, machine)
	return err
}

// dryRunListeners starts the server up to where it would open the store.
func (c *serverSettings) dryRunListeners(ctx context.Context) error {
	passed := errors.New("passed")
	start := c.start()
	start.Join, start.Server.Logger = nil, slog.New(slog.DiscardHandler)
	start.Server.OpenStore = func() (kv.Disk, error) { return nil, passed }
	if _, err := bootstrap.Open(ctx, start); !errors.Is(err, passed) && !server.IsDiskFull(err) {
		return err
	}
	for _, address := range append([]string{c.config.ListenPeer}, c.config.ListenPeerAlso...) {
		l, err := transport.ListenAt(transport.SplitAddress(address))
		if err != nil {
			return fmt.Errorf("cannot listen on %s: %w", address, err)
		}
		l.Close()
	}
	return nil
}

// idleMachine is the state machine of a host that is never started. It reads a snapshot only for its checksums.
type idleMachine struct{ host.Machine }

func (idleMachine) Restore(r io.Reader) error {
	_, err := io.Copy(io.Discard, r)
	return err
}

// idleStore is an idleMachine that has applied as much as a store on disk.
type idleStore struct {
	idleMachine
	disk kv.Disk
}

func (s idleStore) Applied() (raft.Index, raft.Term, error) {
	state := s.disk.State()
	return raft.Index(state.Index), raft.Term(state.Term), nil
}

func (idleStore) Sync() error { return nil }

func (s idleStore) Diagnosis() string { return s.disk.(interface{ Diagnosis() string }).Diagnosis() }
