package groups

import (
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/host/hosterr"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// tick reconciles all groups periodically until the run ends. It does not call a group that is in its desired state, so
// it does not wake quiescent groups.
func (r *run) tick() {
	for _, m := range r.w.Members {
		if isOperable(m) {
			m.Guard(func() { r.discover(m) })
		}
	}
	for _, g := range r.groups {
		for _, p := range g.replicas {
			p.reconcile()
		}
		g.proposeTarget()
		g.checkStateless()
	}
	r.w.After(2*plan.Tick, r.tick)
}

// isOperable reports whether a host's application can call it now.
func isOperable(m *cluster.Member) bool {
	return m.Up && !m.Paused() && m.W.Now >= m.StuckUntil && m.W.Failure == nil && m.Host.Err() == nil
}

// reconcile joins, stops or removes the replica. It is called between steps.
func (p *replica) reconcile() {
	m := p.m
	if !isOperable(m) {
		return
	}
	switch {
	case p.leaving:
	case p.live == nil:
		m.Guard(p.maintain)
	case p.live.Err() != nil:
		if m.W.Now >= p.stoppedUntil || !p.wanted() { // an application may be slow to close what has failed
			p.checkStopped(p.live.Err())
			p.stopFor(m.W.Knobs.ElectionTimeout() / 2)
		}
	case !p.wanted():
		p.close()
	default:
		p.appliedIndex = max(p.appliedIndex, p.live.AppliedIndex())
	}
}

// stopFor stops the replica for the given duration.
func (p *replica) stopFor(d time.Duration) {
	p.leaving, p.stoppedUntil = true, p.w.Now+d
	live := p.live
	leaving := live.Leave()
	p.await(leaving.Done(), func(died bool) {
		if !died && leaving.Err() == nil && p.live == live {
			p.logf("has left")
			p.live, p.leaving = nil, false
			p.w.After(0, p.reconcile)
		}
	})
}

// maintain performs the actions that need a stopped replica, and then starts the replica if it should run.
func (p *replica) maintain() {
	remove, wipe := p.remove, p.wipe
	p.remove, p.wipe = false, false
	if p.stored && (!p.wanted() || p.removing || remove && p.mayRemove()) && !p.removeData() {
		return
	}
	if wipe && p.kind != inMemory && p.mayWipe() {
		p.logf("has lost its state machine's files")
		p.disk, p.appliedIndex = machineDisk{}, 0
	}
	if p.upgrade {
		p.maxVersion = 2
	}
	if p.wanted() && !p.forgotten && p.w.Now >= p.stoppedUntil {
		p.join()
	}
}

// removeData reports whether the host has removed the group.
func (p *replica) removeData() bool {
	p.logf("removes its data")
	p.beforeRemoval()
	if err := p.m.Host.Remove(p.id); err != nil {
		p.checkStopped(err)
		return false
	}
	p.disk, p.stored, p.removing, p.startedIn = machineDisk{}, false, false, 0
	p.checkRemoved()
	if leader := p.leader(); leader != nil && p.wanted() && p.mayDisturb() && p.w.Chance(300) {
		leader.logf("operation: abort") // the others must then elect a leader with the vote of a member without a log
		leader.abort()
	}
	return true
}

func (p *replica) join() {
	config := p.w.Knobs.Raft
	config.Configuration, config.FirstLeader = raft.Configuration{}, 0
	// An application passes no initial members for a group that the host has stored, or that is already serving.
	stored := slices.Contains(p.m.Host.Stored(), p.id)
	if p.joined && !stored && p.m.Host.Err() == nil && !p.m.DiskFailed {
		p.violates("Recovery", "it was joined, and the host does not list it")
	}
	known := stored || !p.stored && len(p.applied) > 0
	if p.isInitial && (!known || p.w.Chance(500)) {
		config.Configuration = p.initialConfig
		config.FirstLeader = slices.MaxFunc(p.initialConfig.Members, func(a, b raft.Member) int {
			return int(a.Priority) - int(b.Priority)
		}).ID
	}
	p.stored = true
	live, err := p.m.Host.Join(p.id, config, p.newMachine())
	if err != nil {
		p.checkStopped(err)
		return
	}
	p.live, p.startedIn = live, p.m.Incarnation
	p.logf("joins: %v", live.Status().Status)
	p.checkJoined()
	p.m.Wake()
}

// checkStopped checks the reason why the replica has stopped, or cannot be joined or removed.
func (p *replica) checkStopped(err error) {
	p.logf("fails: %v", err)
	switch {
	case errors.Is(err, errInjected), errors.Is(err, syscall.EIO), errors.Is(err, syscall.ENOSPC):
	case errors.Is(err, host.ErrCorrupt) && p.m.Disk.Rotten: // it must heal when it is joined again
	case errors.Is(err, host.ErrRemoved) && (p.wasRemoved || p.additionUncommitted()):
	case p.maxVersion < p.version && errors.Is(err, hosterr.ErrOldBinary):
		p.upgrade = p.w.Chance(300) // an operator needs a while to notice
	default:
		p.violates("Fail Stop", "it fails without a cause: %v", err)
	}
}

// additionUncommitted reports whether the replica is being added by an entry that a new leader may have discarded.
func (p *replica) additionUncommitted() bool {
	if p.live == nil || p.suffrageIn(p.members) != raft.NonMember {
		return false
	}
	s := p.live.Status()
	return s.Configuration.Index > s.CommitIndex
}

// proposeTarget proposes the pending membership change. Each tick retries it until a call succeeds.
func (g *group) proposeTarget() {
	if g.target == nil || g.changing {
		return
	}
	p := g.any(func(p *replica) bool { return p.running() && p.wanted() && p.live.Status().Leader != 0 })
	if p == nil {
		p = g.any(func(p *replica) bool { return p.running() && p.wanted() })
	}
	if p == nil {
		return
	}
	live := p.live
	change := live.ChangeMembers(raft.Change{Members: slices.Clone(g.target)})
	g.changing = true
	p.onTimeout(10*g.w.Knobs.ElectionTimeout(), change.Done(), func() { live.AbandonChange(change) })
	p.await(change.Done(), func(died bool) {
		g.changing = false
		if died || g.target == nil {
			return
		}
		if p.logf("the change of the members ends: %v", change.Err()); change.Err() == nil {
			g.members, g.target = g.target, nil
			for _, o := range g.replicas {
				o.isInitial = o.isInitial && o.wanted()
			}
		}
	})
}

// Dies records that a host's process is about to end.
func Dies(m *cluster.Member, d cluster.Death) {
	for _, g := range runs.Of(m.W).groups {
		p := g.on(m.ID)
		if d.Power {
			p.disk.keep(int(d.Keep * float64(len(p.disk.unsynced))))
		}
		p.live, p.leaving = nil, false
		// The application may forget that it was removing the group. The host must then have all of it or none.
		p.removing = p.removing && (p.kind != inMemory || m.W.Chance(500))
	}
	calls := *inFlight.Of(m)
	*inFlight.Of(m) = nil
	for _, c := range calls {
		c.then(true)
	}
}
