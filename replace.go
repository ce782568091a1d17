package balsa

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/wire"
)

// Replace replaces the lost or unusable data directory of a stopped member or host with an empty one. Call it on that
// server, with the Config for Open or OpenHost, and then open the member with empty state machines. It keeps its ID,
// catches up as a learner, and becomes a voter again if it was one. A host is replaced in all of its groups.
// Config.AutoReplace does the same without a call.
//
// Replace blocks until a quorum of the other members has committed the replacement, or ctx ends. They wait while the
// old directory is still in use. Only then does Replace move everything in config.Dir to its subdirectory
// corrupt/replaced, whose earlier contents it deletes. The error wraps ErrNoLeader if no peer is configured and none
// connects.
func Replace(ctx context.Context, config Config) error {
	config = config.withDefaults()
	return replace(ctx, config, config.FS, datadir.OfStateMachine)
}

// replace locks the data directory through locking. config has its defaults filled in.
func replace(ctx context.Context, config Config, locking vfs.FS, others datadir.Owner) error {
	if err := errors.Join(ctx.Err(), config.validate()); err != nil {
		return err
	}
	if config.anyCluster() {
		stored, err := host.ReadIdentity(config.FS, config.Dir)
		if err != nil {
			return errorf("balsa: the cluster of %s is unknown: set Config.Join, or open an empty directory with "+
				"Config.AutoReplace: %w", config.Dir, err)
		}
		config.Join = stored.ClusterID
	}
	id := host.Identity{ClusterID: config.Cluster(), Member: config.ID, Incarnation: newRand().Uint64() | 1}
	if former, _ := host.ReadFormer(config.FS, config.Dir); slices.Contains(former, id.ClusterID) {
		return fmt.Errorf("balsa: the cluster of %s was restored or forced, and has a new ID: to replace this member, "+
			"set Config.Join instead of Config.Members", config.Dir)
	}
	r := newReplacer(config, id)
	err := datadir.Replace(locking, config.Dir, datadir.Identity(id), others,
		func() error { return r.awaitQuorum(ctx) })
	if err == nil {
		config.Logger.Warn("replaced the data directory; any former contents are in its subdirectory corrupt/replaced",
			"data-dir", config.Dir)
	}
	return err
}

// checkDataLost asks the peers, before the member starts, whether an empty directory means lost data. Otherwise a
// majority of empty members could elect a leader before the survivor has rejected them.
func (p *process) checkDataLost(ctx context.Context) error {
	p.replacer = newReplacer(p.config, p.host.Identity())
	if p.isWaiting() {
		return nil
	}
	if p.config.AutoReplace && !p.host.Replacing() && len(p.host.Stored()) == 0 && p.replacer.isLost(ctx) {
		return p.host.SetReplacing(true)
	}
	return nil
}

// replaceSelf completes the replacement of a running member, if it needs one. It calls admitted as the last step.
func (p *process) replaceSelf(admitted func() error) {
	r := p.replacer
	defer close(r.done)
	if awaitDone(p.ctx, p.host.Bound()) != nil {
		return
	}
	r.self.ClusterID = p.host.Identity().ClusterID // it was zero while this server waited to be added
	if !p.awaitLost() {
		return
	}
	r.lost.Store(true)
	err := p.host.SetReplacing(true)
	if err == nil {
		if !p.awaitRecorded() {
			return
		}
		err = admitted()
	}
	if p.ctx.Err() != nil {
		return
	}
	if err == nil {
		err = p.host.SetReplacing(false)
	}
	if err != nil {
		p.members.Fail(err)
		return
	}
	p.config.Logger.Info("rejoined the cluster with a new data directory", "data-dir", p.config.Dir)
}

// awaitLost returns true once this member is known to have lost its data directory, and false once it has a log.
func (p *process) awaitLost() bool {
	for {
		empty := p.members.Status().LastIndex == 0 // first: Replacing becomes true only while the log is empty
		switch {
		case p.host.Replacing():
			return true
		case !empty || !p.config.AutoReplace || !p.replacer.pause(p.ctx) || p.members.Err() != nil:
			return false
		case p.members.Status().LastIndex == 0 && p.replacer.isLost(p.ctx): // with Config.Join it dials no peer
			p.host.Refused(0, wire.WrongIncarnation, "a peer lists another data directory")
		}
	}
}

// awaitRecorded requests the replacement until it is committed and durable in the local log. It returns false if the
// member stops.
func (p *process) awaitRecorded() bool {
	for r := p.replacer; ; {
		s := p.members.Status()
		self, _ := s.Configuration.Member(p.config.ID)
		if self.Incarnation == r.self.Incarnation && s.Configuration.Index <= min(s.CommitIndex, s.DurableIndex) {
			return true
		}
		if !r.pause(p.ctx) || p.members.Err() != nil {
			return false
		}
		// After Replace the leader is about to dial, and a request to no peer would warn of a lost quorum.
		if p.members.Status().Leader == 0 {
			if peers := r.peers(p.ctx); len(peers) > 0 {
				r.request(p.ctx, peers)
			}
		}
	}
}
