package scene

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/fault"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// Scenes with lasting partitions.
//
// Links can be cut such that A and B are connected, and B and C, but not A and C. Say that a voter can lead if it forms
// a quorum with the voters to which it is connected in both directions. Then three things must hold.
//
// A leader that can lead stays in office (demandLeaderStays). Each voter of its quorum hears from it within every
// election timeout, and so grants neither votes nor pre-votes. The others are not a quorum, so none of them becomes a
// candidate, and no term increases. Its whole quorum responds, so the leader does not step down.
//
// A leader that cannot lead steps down (demandStepDown). Only the servers that are connected to it in both directions
// can respond, and they are not a quorum. Until then it may keep servers that only receive its messages from
// campaigning.
//
// A voter that can lead is elected (DemandLeader), if the logs allow it. Suppose that a voter can lead, and that its
// log is at least as up to date as those of a quorum to which it is connected. While there is no leader, its timer
// eventually fires first, and this quorum grants its pre-vote and its vote. No log changes until somebody is elected,
// so the voter stays electable until another one wins; and from then on the winner has the most up-to-date log.
//
// If there is no such voter, no member can be elected without violating Leader Completeness. An example is a star whose
// hub is missing entries that a majority of the others have. In a ring, and in a balanced bridge with an odd number of
// voters, every voter can lead, so the one with the most up-to-date log can be elected.
//
// All this assumes that only links are faulty. A voter that responds to a leader but cannot store anything still keeps
// that leader in office. So all voters get free disk space, including those whose disks are corrupt.

const (
	// stableTimeouts is the number of election timeouts for which nothing may change while the network is unchanged.
	stableTimeouts = 4
	// reelectTimeouts bounds, in election timeouts, the time from a step-down to the next leader. One timeout has
	// passed for each of the others by then, and promises not to vote last two.
	reelectTimeouts = 12
)

// canLead reports whether m forms a quorum with the voters to which it is connected in both directions. Only voters for
// which count holds are counted.
func canLead(w *cluster.World, m *cluster.Member, cfg raft.Configuration, count func(*cluster.Member) bool) bool {
	return cfg.IsVoter(m.ID) && cluster.Enough(cfg, func(id raft.NodeID) bool {
		o := w.Member(id)
		return o.Up && w.Network.HearEachOther(m, o) && count(o)
	})
}

func anyone(*cluster.Member) bool { return true }

// canBeElected reports whether one of these members can lead, and has a log at least as up to date as those of a quorum
// to which it is connected.
func canBeElected(w *cluster.World, members []*cluster.Member, cfg raft.Configuration) bool {
	return slices.ContainsFunc(members, func(m *cluster.Member) bool {
		own := m.Group.Status()
		return canLead(w, m, cfg, func(o *cluster.Member) bool {
			s := o.Group.Status()
			notAhead := s.LastTerm < own.LastTerm || s.LastTerm == own.LastTerm && s.LastIndex <= own.LastIndex
			return slices.Contains(members, o) && notAhead
		})
	})
}

// DemandLeader leaves the network in a random topology. It checks that a leader is elected, if one can be, and that
// clients are served.
func DemandLeader(w *cluster.World) {
	at, cfg := committedConfiguration(w)
	if len(cfg.Voters()) < 3 || !cfg.AtRest() || !check.CheckerOf(w).ConfigurationsSettled(at) {
		return
	}
	w.EndFaults()
	client.ClientsOf(w).Stopped = true
	operator.EndWishes(w, math.MaxInt64)
	if !check.CheckerOf(w).ConfigurationsSettled(at) {
		return // a paused member has resumed, and started a change that was requested earlier
	}
	healthy := healVoters(w, cfg)
	if len(healthy) == 0 || w.Failure != nil {
		return
	}
	s, reached := drawLasting(w, healthy[w.Rand.IntN(len(healthy))])
	fault.Take(w.Network, s)
	w.Network.Cuts++ // so that no scheduled heal takes effect
	w.Logf("the network stays %s; %v", s.Name, w.Network)
	for end := w.Now + w.Patience(); w.Failure == nil; {
		before := operator.LatestTerm(w)
		w.Run(w.Now+stableTimeouts*w.Knobs.ElectionTimeout(), nil)
		leader, settled := w.Leader(), before == operator.LatestTerm(w)
		switch {
		case w.Failure != nil:
		case settled && leader != nil && canLead(w, leader, cfg, anyone):
			if servesConnected(w, leader, healthy, end) {
				w.Reach(reached)
				return
			}
		case leader == nil && !canBeElected(w, healthy, cfg):
			w.Logf("no member can be elected")
			return
		}
		switch {
		case w.Now < end || w.Failure != nil:
		case canBeElected(w, healthy, cfg):
			w.Fail("Liveness", "the network is %s for %v, a voter can be elected, but no leader serves: %v; %v; %v",
				s.Name, cluster.RecoveryMax, healthy, leader, w.Network)
		case settled && leader != nil && !canLead(w, leader, cfg, anyone):
			w.Fail("Liveness", "the network is %s for %v, and n%d still leads without a quorum: %v; %v",
				s.Name, cluster.RecoveryMax, leader.ID, leader, w.Network)
		default:
			w.Logf("no member can be elected any more")
			return
		}
	}
}

// healVoters heals all voters that still have their directories, and returns those whose disks are not corrupt. The
// corrupt ones are healed too, because a leader counts on a voter as long as it responds.
func healVoters(w *cluster.World, cfg raft.Configuration) (healthy []*cluster.Member) {
	for _, id := range cfg.Voters() {
		m := w.Member(id)
		if m.Standing != cluster.IsMember || m.Wiped {
			continue
		}
		operator.Heal(m)
		if !m.Disk.Rotten {
			healthy = append(healthy, m)
		}
	}
	return healthy
}

// drawLasting draws a network topology, and returns it with the coverage state that a leader in it reaches.
func drawLasting(w *cluster.World, hub *cluster.Member) (fault.Shape, record.State) {
	switch w.Rand.IntN(5) {
	case 0:
		return fault.Star(w, hub), record.LeadsStar
	case 1:
		return fault.Ring(w), record.LeadsRing
	case 2:
		return randomShape(w), record.LeadsAnyShape
	}
	return fault.Bridge(w, hub), record.LeadsBridge
}

// randomShape cuts random links, each direction independently.
func randomShape(w *cluster.World) fault.Shape {
	permille := loop.Pick(w.Rand, 200, 400, 600)
	cut := make(map[record.TraceLink]bool)
	for _, a := range w.Members {
		for _, b := range w.Members {
			cut[record.TraceLink{From: a.ID, To: b.ID}] = w.Chance(permille)
		}
	}
	return fault.Shape{
		Name:  fmt.Sprintf("cut in %d of 1000 directions", permille),
		Whole: func(a, b raft.NodeID) bool { return !cut[record.TraceLink{From: a, To: b}] },
	}
}

// servesConnected reports whether clients are served at the leader and at all members that are connected to it in both
// directions, before the term changes or the deadline passes.
func servesConnected(w *cluster.World, leader *cluster.Member, members []*cluster.Member, end time.Duration) bool {
	term, over, left := operator.LatestTerm(w), false, 0
	for _, m := range members {
		if w.Network.HearEachOther(leader, m) && !operator.IsOutdated(m, leader) {
			left++
			client.Probe(w, m, false, func() bool { return over }, func() { left-- })
		}
	}
	w.Run(end, func() bool { return left == 0 || operator.LatestTerm(w) != term })
	over = true
	return left == 0
}

// demandLeaderStays checks that a leader that is connected to a quorum stays in office, whatever else is cut. It must
// serve clients, and must not be deposed when partitioned servers return.
func demandLeaderStays(w *cluster.World) {
	leader, voters := w.Leader(), check.Voters(w)
	cfg := leader.Group.Status().Configuration.Configuration
	majority := map[raft.NodeID]bool{leader.ID: true}
	for _, i := range w.Rand.Perm(len(voters)) {
		if !cluster.Enough(cfg, func(id raft.NodeID) bool { return majority[id] }) {
			majority[voters[i].ID] = true
		}
	}
	breakConnections(w, leader, voters)
	w.Run(w.MendedAt+w.Knobs.LateMax, nil) // a delayed pre-vote grant may still elect another leader
	if w.Failure != nil || w.Leader() != leader {
		return
	}
	term, others := operator.LatestTerm(w), drawOthers(w, leader)
	fault.Take(w.Network, fault.Shape{Name: others.Name, Whole: func(a, b raft.NodeID) bool {
		return (a == leader.ID || b == leader.ID) && majority[a] && majority[b] || others.Whole(a, b)
	}})
	w.Logf("the network stays %s, and n%d hears %v; %v", others.Name, leader.ID, majority, w.Network)
	stays := func(what string) {
		if w.Failure == nil && (w.Leader() != leader || operator.LatestTerm(w) != term) {
			w.Fail("Liveness", "%s, but n%d lost leadership, or the term changed: %v; %v",
				what, leader.ID, leader, w.Network)
		}
	}
	w.Run(w.Now+stableTimeouts*w.Knobs.ElectionTimeout(), nil) // no writes, so all logs are equally up to date
	stays("the leader is connected to a quorum")
	served := w.Failure == nil && servesConnected(w, leader, voters, w.Now+w.Patience())
	stays("the leader is connected to a quorum and has writes")
	if w.Failure == nil && !served {
		w.Fail("Liveness", "n%d leads and is connected to a quorum, but clients are not served: %v; %v",
			leader.ID, leader, w.Network)
	}
	w.Run(w.Now+2*w.Knobs.ElectionTimeout(), nil)
	w.Network.Heal()
	w.Run(w.Now+2*w.Knobs.ElectionTimeout(), nil)
	stays("all links are healed")
}

// breakConnections notifies some voters, one after the other, that the leader is unreachable, and checks that it stays
// in office. The rest still hear from it, and each of these voters rejects candidates again as soon as it does, too.
func breakConnections(w *cluster.World, leader *cluster.Member, voters []*cluster.Member) {
	term := operator.LatestTerm(w)
	for _, m := range voters {
		if m != leader && w.Chance(500) {
			w.Network.Rumour(m, leader.ID)
			w.Run(w.Now+w.Knobs.ElectionTimeout(), nil)
		}
	}
	if w.Failure == nil && (w.Leader() != leader || operator.LatestTerm(w) != term) {
		w.Fail("Liveness", "connections to n%d broke one after the other,"+
			" and it lost leadership, or the term changed: %v", leader.ID, leader)
	}
}

// drawOthers draws which links are intact besides those between the leader and its quorum: all that are not the
// leader's, none, or random ones.
func drawOthers(w *cluster.World, leader *cluster.Member) fault.Shape {
	switch w.Rand.IntN(3) {
	case 0:
		return fault.Shape{Name: "but for links of the leader whole", Whole: func(a, b raft.NodeID) bool {
			return a != leader.ID && b != leader.ID
		}}
	case 1:
		return fault.Shape{Name: "cut but for links of the leader", Whole: func(a, b raft.NodeID) bool { return false }}
	}
	return randomShape(w)
}

// demandStepDown checks that a leader steps down when it loses contact with a quorum in either direction, and that the
// others make progress.
func demandStepDown(w *cluster.World) {
	w.Run(w.MendedAt+w.Knobs.LateMax+2*w.Knobs.ElectionTimeout(), nil) // delayed messages have arrived
	leader, voters := w.Leader(), check.Voters(w)
	if w.Failure != nil || leader == nil {
		return
	}
	cfg := leader.Group.Status().Configuration.Configuration
	few := w.Rand.IntN(len(voters) / 2) // this many stay with the leader: too few for a quorum
	if len(voters) == 2 {
		few = 0
	}
	direction := w.Rand.IntN(3) // 0: the links to the leader are cut; 1: those from it; 2: both
	for _, i := range w.Rand.Perm(len(w.Members)) {
		o := w.Members[i]
		switch {
		case o == leader:
		case few > 0 && cfg.IsVoter(o.ID):
			few--
		default:
			w.Network.Link(leader.ID, o.ID).Cut = direction != 0
			w.Network.Link(o.ID, leader.ID).Cut = direction != 1
		}
	}
	w.Logf("n%d leads, and has no majority any more; %v", leader.ID, w.Network)
	expectStepDown(w, leader)
	if w.Failure != nil {
		return
	}
	w.Reach(record.Resigns)
	if len(voters) > 2 {
		demandNextLeader(w, leader, voters, cfg)
	}
	w.Network.Heal()
	awaitLeader(w)
}

// expectStepDown waits until a leader without a quorum must have stepped down, and checks that it has.
func expectStepDown(w *cluster.World, leader *cluster.Member) {
	term := leader.Group.Status().Term
	leads := func() bool { s := leader.Group.Status(); return s.Role == raft.Leader && s.Term == term }
	slack := 3 // ticks: for messages that are in flight, and for the timer
	if skipsTicks(w) {
		slack += w.Knobs.HeartbeatTicks() - 1 // an idle leader gets its ticks with its next heartbeat or request
	}
	timeout := time.Duration(w.Knobs.Raft.ElectionTicks+slack) * plan.Tick * 1000 / time.Duration(leader.Rate)
	w.Run(w.Now+timeout, func() bool { return !leads() })
	if w.Failure == nil && leads() {
		w.Fail("Liveness", "n%d has had no quorum for an election timeout, but still leads: %v; %v",
			leader.ID, leader, w.Network)
	}
}

// demandNextLeader checks that another voter that can lead is elected, and serves clients.
func demandNextLeader(w *cluster.World, old *cluster.Member, voters []*cluster.Member, cfg raft.Configuration) {
	next := func() bool { l := w.Leader(); return l != nil && l != old && canLead(w, l, cfg, anyone) }
	served, over := false, false
	for _, m := range voters {
		if m != old {
			w.After(0, func() {
				client.Probe(w, m, false, func() bool { return served || over }, func() { served = true })
			})
		}
	}
	w.Run(w.Now+reelectTimeouts*w.Knobs.ElectionTimeout(), func() bool { return served && next() })
	if over = true; w.Failure == nil && !(served && next()) {
		w.Fail("Liveness", "n%d has stepped down, and the others elect no leader that serves clients: %v; %v",
			old.ID, voters, w.Network)
	}
}
