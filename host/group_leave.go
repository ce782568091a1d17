package host

import (
	"cmp"
	"errors"
	"io"
	"slices"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
)

// A group that leaves its host stops as if its process had exited: the log is kept, and unwritten entries were never
// acknowledged. But the process keeps running, and the group may be joined again. So it has left only when no part has
// any work left for it. Otherwise a late save could reach the log after the next Join has read it.
//
// To detect that, a drain barrier passes through the queue of each part. The order ensures that no part gets work for
// the group after the barrier:
//
//	shard, receiver, applier, snapshotter, sender, writer
//
// The shard stops the group first. From then on the parts drop all work for it.

// ErrLeft is returned by the calls of a group once Leave has been called.
var ErrLeft = errors.New("balsa: this host has left the group; its data is kept")

// Leaving is a call of Group.Leave.
type Leaving struct {
	future
	group     *Group
	nextEpoch uint64 // of its core; the shard sets it before the barrier starts
}

// Leave stops the group on this host. Its calls fail with ErrLeft, and its data is kept. It is still a member: to
// remove it, change the membership first. A leader should first transfer leadership (Transfer), and let its proposals
// complete (Drain).
//
// The group has left when Done is closed. Its state machine is not called after that, and the group can be joined
// again, in this process or another. A restore or a snapshot is interrupted; a blocked state machine blocks Leave. A
// second Leave returns the same Leaving.
func (g *Group) Leave() *Leaving {
	l := &Leaving{future: newFuture(), group: g}
	if !g.leaving.CompareAndSwap(nil, l) {
		return g.leaving.Load()
	}
	h := g.host
	h.registry.leave(l)
	if err := h.Err(); err != nil { // its parts have stopped
		h.registry.failLeaving(err)
	}
	if !h.shard.inbox.Put(input{kind: inputLeave, group: g}, 0, 0) {
		h.registry.failLeaving(ErrClosed)
	}
	return l
}

// Done is closed when the group has left, or when the host has stopped.
func (l *Leaving) Done() <-chan struct{} { return l.done }

// Err returns, after Done, nil if the group has left, and otherwise the reason.
func (l *Leaving) Err() error { return l.err }

// leave stops a group. Called by the shard, which does nothing for the group from then on.
func (s *Shard) leave(g *shardGroup) {
	g.shared.stop(ErrLeft)
	g.failCalls(ErrLeft)
	s.host.uncommitted.used.Add(-g.uncommitted)
	s.stopped(g)
	s.groups = slices.DeleteFunc(s.groups, func(o *shardGroup) bool { return o == g })
	delete(s.byHandle, g.shared)
	s.followMembers(g, nil)
	g.shared.leaving.Load().nextEpoch = g.raft.NextEpoch()
	s.host.receiver.Barrier(g.shared.receiving)
}

// barrier is called once the state machine has finished applying.
func (g *applierGroup) barrier() {
	g.unapplied = nil
	// Finish instead of put: all workers may be busy with long snapshots of other groups.
	g.host.snapshotter.pool.Finish(&g.shared.toSnapshot, snapshotWork{group: g.shared, barrier: true})
}

// leave hides a group from lookups. Its ID stays reserved until it has left.
func (d *registry) leave(l *Leaving) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.byID[l.group.id] = nil
	d.order = slices.DeleteFunc(slices.Clone(d.order), func(g *Group) bool { return g == l.group })
	d.leaving = append(d.leaving, l)
}

// left frees the ID of a group for which no part has any work left.
func (d *registry) left(g *Group) {
	d.mu.Lock()
	defer d.mu.Unlock()
	l := g.leaving.Load()
	i := slices.Index(d.leaving, l)
	if i < 0 {
		return // the host has stopped
	}
	d.leaving = slices.Delete(d.leaving, i, i+1)
	delete(d.byID, g.id)
	d.epoch = max(d.epoch, l.nextEpoch)
	l.complete(nil)
}

// failLeaving fails the pending calls of Leave, because the host has stopped.
func (d *registry) failLeaving(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, l := range d.leaving {
		l.complete(err)
	}
	d.leaving = nil
}

// epochAfter returns the epoch for a Join: a later one than the host's if the group may have been joined before.
func (d *registry) epochAfter(epoch uint64) uint64 {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return max(epoch, d.epoch)
}

// Long-running work for a group is interrupted once the group has stopped: the readers and writers of its snapshots
// fail, and a Machine may abandon its batch. The group stops first, so it serves no read from a partial state, takes no
// snapshot of one, and reports no failure. On disk, an interruption looks like a crash at the same point.

// interrupted returns an error if long-running work for the group must stop.
func (g *applierGroup) interrupted() error {
	if !g.recovering {
		return g.shared.Err()
	}
	return g.joinErr()
}

// joinErr returns an error if Join must stop.
func (g *applierGroup) joinErr() error {
	if m, ok := g.machine.(capability.JoinCanceler); ok { // package balsa passes on its caller's context
		if err := m.JoinErr(); err != nil {
			return err
		}
	}
	return g.host.registry.err()
}

// interrupted returns an error if a group has stopped, or is leaving.
func (h *Host) interrupted(id raft.GroupID) error {
	if g := h.Group(id); g != nil {
		return g.Err()
	}
	return ErrLeft
}

// stopGroups stops all groups. It is called after the shard's last step.
func (s *Shard) stopGroups() {
	// The shard's list may still include a group that is leaving, and miss one that was just joined.
	for _, g := range s.groups {
		g.shared.stop(ErrClosed)
	}
	for _, g := range s.host.registry.all() {
		g.stop(ErrClosed)
	}
}

// restoreState restores the state machine from its part of the snapshot m. If that is interrupted, it returns the
// interruption, whatever the state machine has returned.
func (g *applierGroup) restoreState(state io.Reader, m snapshot.Meta) error {
	g.hasPosition = false
	r := &directory.InterruptibleReader{From: state, Interrupted: g.interrupted}
	err := restoreMachine(g.machine, r, m.Index, m.Term)
	if r.Err != nil && err == nil && g.durable != nil {
		// It may have stored a partial state under the snapshot's index, and the next start would resume from that.
		g.host.logger.Warn("the state machine ignored a read error in Restore; restoring it again without interruption",
			"group", uint64(g.id), "index", uint64(m.Index))
		return errors.Join(r.Err, g.restoreAgain(m))
	}
	return cmp.Or(r.Err, err)
}

func (g *applierGroup) restoreAgain(m snapshot.Meta) error {
	r, err := g.host.snapshots.Read(m)
	if err != nil {
		return err
	}
	_, err = ReadSessionTable(r)
	if err == nil {
		err = restoreMachine(g.machine, r, m.Index, m.Term)
	}
	return errors.Join(err, r.Close())
}
