package process

import (
	"context"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// checkDataLost asks the peers, before the member starts, whether an empty directory means lost data. Otherwise a
// majority of empty members could elect a leader before the survivor has rejected them. A bootstrap that is held needs
// no such query, but OpenHost does, to return with the groups of a replaced host.
func (p *Process) checkDataLost(ctx context.Context) error {
	p.replacer = newReplacer(p.config, p.Host.Identity(), p.keys)
	if p.IsWaiting() || p.config.Bootstrap != nil && !p.config.ManyGroups {
		return nil
	}
	isNew := !p.Host.Replacing() && len(p.Host.Stored()) == 0
	if p.config.AutoReplace && isNew && p.replacer.isLost(ctx) {
		return p.Host.SetReplacing(true)
	}
	return nil
}

// ReplaceSelf completes the replacement of a running member, if it needs one. It calls admitted as the last step.
func (p *Process) ReplaceSelf(admitted func() error) {
	r := p.replacer
	defer close(r.done)
	if !p.awaitAdded() || !p.awaitBootstrap() {
		return
	}
	r.self.ClusterID = p.Host.Identity().ClusterID // it was zero while this server waited to be added
	if !p.awaitLost() {
		return
	}
	r.lost.Store(true)
	err := p.Host.SetReplacing(true)
	if err == nil {
		if !p.awaitRecorded() {
			return
		}
		err = admitted()
	}
	if p.Ctx.Err() != nil {
		return
	}
	if err == nil {
		err = p.Host.SetReplacing(false)
	}
	if err != nil {
		p.Members.Fail(err)
		return
	}
	p.config.Logger.Info("rejoined the cluster with a new data directory", "data-dir", p.config.Dir)
}

// Replaced is closed when ReplaceSelf returns.
func (p *Process) Replaced() <-chan struct{} { return p.replacer.done }

// LossState reports whether the log is empty, and whether this member is replacing a lost data directory. If neither
// holds, it will not learn of a loss any more.
func (p *Process) LossState() (isEmpty, isReplacing bool) {
	return readLossState(p.Members.Status, p.Host.Replacing)
}

func readLossState(status func() host.Status, replacing func() bool) (isEmpty, isReplacing bool) {
	//mutant:later replacement-read-before-the-log
	isEmpty = status().LastIndex == 0 // first: Replacing becomes true only while the log is empty
	isReplacing = replacing()
	return isEmpty, isReplacing
}

// awaitLost returns true once this member is known to have lost its data directory, and false once it has a log.
func (p *Process) awaitLost() bool {
	for {
		switch empty, replacing := p.LossState(); {
		case replacing:
			return true
		case !empty || !p.config.AutoReplace:
			return false
		case !p.replacer.pause(p.Ctx) || p.Members.Err() != nil:
			return false
		case p.Members.Status().LastIndex == 0 && p.replacer.isLost(p.Ctx): // with Config.Join it dials no peer
			p.Host.Rejected(0, wire.WrongIncarnation, "a peer lists another data directory")
		}
	}
}

// awaitRecorded requests the replacement until it is committed and durable in the local log. It returns false if the
// member stops.
func (p *Process) awaitRecorded() bool {
	for r := p.replacer; ; {
		s := p.Members.Status()
		self, _ := s.Configuration.Member(p.config.ID)
		if self.Incarnation == r.self.Incarnation && s.Configuration.Index <= min(s.CommitIndex, s.DurableIndex) {
			return true
		}
		if !r.pause(p.Ctx) || p.Members.Err() != nil {
			return false
		}
		// After Replace the leader is about to dial, and a request to no peer would warn of a lost quorum.
		if p.Members.Status().Leader == 0 {
			if peers := r.peers(p.Ctx); len(peers) > 0 {
				r.request(p.Ctx, peers)
			}
		}
	}
}
