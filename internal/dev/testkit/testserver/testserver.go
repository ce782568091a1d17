// Package testserver opens one run of a member whose IDs, store and settings a test chooses. It skips package starter,
// so nothing asks the peers, restarts the member or moves its files.
package testserver

import (
	"context"

	"github.com/balsa-raft/balsa/internal/base/asynclog"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/server/instance"
	"github.com/balsa-raft/balsa/internal/server/listener/waiting"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// Config is the configuration of a member. A copy shares no settings with its original.
type Config struct {
	settings.Settings
	settings.Identity
	settings.Deps
}

// Open runs the member in its data directory, which is flat if it is new. Without OpenStore, the store is in
// its usual place, and has small caches.
func Open(ctx context.Context, c Config) (*instance.Server, error) {
	if c.OpenStore == nil {
		loader.UseDiskStore(&c.Settings, &c.Deps, 1<<20, 1<<20)
	}
	if err := c.ValidateFor(c.Identity); err != nil {
		return nil, err
	}
	p := instance.Params{Settings: &c.Settings, Identity: c.Identity, Deps: c.Deps}
	if err := instance.Check(p); err != nil { // a rejected start must create no data directory
		return nil, err
	}
	files := c.Env.DataFiles(c.UnsafeNoFsync)
	dir, err := datadir.Find(files, c.Dir)
	if err == nil {
		p.Locked, err = datadir.Acquire(files, dir)
	}
	if err != nil {
		return nil, err
	}
	defer p.Locked.Release()
	if seed, isFound, _ := datadir.ReadPeerKey(files, dir); isFound { // the node reports the error
		p.PeerKeys.Secret = peerkey.NewSecret(seed)
	}
	p.Logger, p.FlushLog = asynclog.Wrap(p.Logger)
	ports := waiting.NewPorts(p.Settings, p.Deps, nil)
	p.Listen = ports.Lend
	s, err := instance.Open(ctx, p)
	if err != nil {
		ports.Close()
		p.FlushLog()
		return nil, err
	}
	ports.CloseOnReturn()
	return s, nil
}
