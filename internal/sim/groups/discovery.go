package groups

import (
	"errors"
	"slices"

	"github.com/balsa-raft/balsa/internal/host/discovery"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/raft"
)

// This file stands in for package balsa, which drives a host's discovery.Tracker and carries its queries.

func trackerOf(m *cluster.Member) *discovery.Tracker {
	return m.Host.Discovery()
}

// Opened makes the first group the group of all hosts, whose replacements the other groups follow.
func Opened(m *cluster.Member) {
	if m.W.Knobs.Groups > 0 {
		trackerOf(m).Hosts = cluster.Group
	}
}

// discover completes a host's replacement, or passes its announcements to the application.
func (r *run) discover(m *cluster.Member) {
	if m.Host.Replacing() {
		r.completeReplacement(m)
		return
	}
	announced, err := trackerOf(m).Step(roundOf(m))
	if err != nil {
		r.w.Fail("Recovery", "n%d cannot record a group: %v", m.ID, err)
	}
	for _, id := range announced {
		p := r.group(id).on(m.ID)
		if p.logf("is announced"); p.startedIn == m.Incarnation {
			p.violates("Members", "it is announced, although this process has started it and not removed it")
		}
		p.forgotten = false
	}
}

// completeReplacement has a host ask for its groups, once its log records its new data directory.
func (r *run) completeReplacement(m *cluster.Member) {
	s := m.Group.Status()
	self, _ := s.Configuration.Member(m.ID)
	err := m.Host.SetReplacing(true)
	if self.Incarnation == m.Identity.Incarnation && s.Configuration.Index <= min(s.CommitIndex, s.DurableIndex) {
		err = errors.Join(err, trackerOf(m).Sweep(roundOf(m)), m.Host.SetReplacing(false))
		r.checkSwept(m)
	}
	if err != nil {
		r.w.Fail("Recovery", "n%d cannot complete its replacement: %v", m.ID, err)
	}
}

// checkSwept checks that a host whose directory was replaced has found each of its groups that runs on a reachable
// host: see discovery.Tracker.Sweep. An application that reads the list only once depends on that.
func (r *run) checkSwept(m *cluster.Member) {
	stored := m.Host.Stored()
	for _, g := range r.groups {
		isReachable := func(o *replica) bool { return o.running() && isConnected(m, o.m) }
		if p := g.on(m.ID); p.wanted() && len(g.where(isReachable)) > 0 && !slices.Contains(stored, g.id) {
			p.violates("Recovery", "its host is replaced, and does not list it")
		}
	}
}

func roundOf(m *cluster.Member) discovery.Round {
	w := m.W
	r := discovery.Round{
		Now: w.Now - m.Started, Timeout: w.Knobs.ElectionTimeout(), Record: m.Host.Expect,
		IsConnected: func(id raft.NodeID) bool { return isConnected(m, w.Member(id)) },
		NextGroup: func(id raft.NodeID, after raft.GroupID) (discovery.Listing, error) {
			if !isConnected(m, w.Member(id)) {
				return discovery.Listing{}, errDied
			}
			return discovery.Next(w.Member(id).Host.Groups(), cluster.Group, m.ID, after), nil
		},
	}
	for _, o := range w.Members {
		if o != m {
			r.Hosts = append(r.Hosts, o.ID)
		}
	}
	return r
}

func isConnected(m, to *cluster.Member) bool {
	return to.Up && to.Host != nil && !to.Paused() && m.W.Network.HearEachOther(m, to)
}
