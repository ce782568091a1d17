package scene

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/client"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/fault"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/internal/operator"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
)

// Networks that stay apart.
//
// Links can be cut such that A and B hear each other, B and C do, and A and C do not. Say that a voter can lead if
// it is a majority together with the voters to which its links are whole in both directions: it hears a majority
// that hears it. Then three things must hold.
//
// A leader that can lead stays (demandStays). Each voter of its majority hears it within every election timeout,
// and so neither votes nor grants pre-votes. The others are no majority, so none of them stands for election, and
// no term rises. All of the majority respond, so the leader does not resign.
//
// A leader that cannot lead resigns (demandResigns). Only the servers that hear it and that it hears can respond
// it, and they are no majority. Until then it may hold back servers that hear it and that it does not hear.
//
// A voter that can lead is elected (DemandLeader), if the logs allow it. Suppose that a voter can lead, and that
// its log is at least as good as those of a majority that it hears in both directions. While nobody leads, its
// timer sooner or later runs out first, and this majority grants both votes. No log changes as long as nobody is
// elected, so the voter can be elected until another one is; and the one that was elected has the best log from
// then on.
//
// Where there is no such voter, nobody can be elected without breaking Leader Completeness. An example is a star
// whose hub lacks entries that a majority of the others has. In a ring, and in a balanced bridge with an odd
// number of voters, each voter can lead, and so the one with the best log can be elected.
//
// All this holds as long as nothing but links is wrong. A voter that responds to a leader and can store nothing keeps
// that leader in office all the same. So all voters have free space on their disks, also those whose disks are corrupt.

const (
	// leastTimeouts is for how many election timeouts nothing may change in a network that stays as it is.
	leastTimeouts = 4
	// resignTimeouts is within how many election timeouts another leader is elected after one has resigned. For
	// each of the others one timeout has passed by then, and promises last two.
	resignTimeouts = 12
)

// canLead reports whether m is a majority together with the voters that hear it and that it hears. Only voters for
// which count holds are counted.
func canLead(w *cluster.World, m *cluster.Member, cfg raft.Configuration, count func(*cluster.Member) bool) bool {
	return cfg.IsVoter(m.ID) && cluster.Enough(cfg, func(id raft.NodeID) bool {
		o := w.Member(id)
		return o.Up && w.Network.HearEachOther(m, o) && count(o)
	})
}

func anyone(*cluster.Member) bool { return true }

// canBeElected reports whether one of these members can lead, and has a log as good as those of a majority that it
// hears.
func canBeElected(w *cluster.World, of []*cluster.Member, cfg raft.Configuration) bool {
	return slices.ContainsFunc(of, func(m *cluster.Member) bool {
		own := m.Group.Status()
		return canLead(w, m, cfg, func(o *cluster.Member) bool {
			s := o.Group.Status()
			isNoBetter := s.LastTerm < own.LastTerm || s.LastTerm == own.LastTerm && s.LastIndex <= own.LastIndex
			return slices.Contains(of, o) && isNoBetter
		})
	})
}

// DemandLeader leaves the network in a shape that chance draws. It checks that a voter comes to lead, if one can
// be elected, and that clients are served.
func DemandLeader(w *cluster.World) {
	at, cfg := committedConfiguration(w)
	if len(cfg.Voters()) < 3 || !cfg.AtRest() || !check.CheckerOf(w).ConfigurationsSettled(at) {
		return
	}
	w.EndFaults()
	client.ClientsOf(w).Stopped = true
	operator.EndWishes(w, math.MaxInt64)
	if !check.CheckerOf(w).ConfigurationsSettled(at) {
		return // a member that was paused has started a change that it was asked for before
	}
	well := mendVoters(w, cfg)
	if len(well) == 0 || w.Failure != nil {
		return
	}
	s, reached := drawLasting(w, well[w.Rand.IntN(len(well))])
	fault.Take(w.Network, s)
	w.Network.Cuts++ // so that nothing is mended later
	w.Tell("the network stays %s; %v", s.Name, w.Network)
	for end := w.Now + w.Patience(); w.Failure == nil; {
		before := operator.LatestTerm(w)
		w.Run(w.Now+leastTimeouts*w.Knobs.ElectionTimeout(), nil)
		leader, settled := w.Leader(), before == operator.LatestTerm(w)
		switch {
		case w.Failure != nil:
		case settled && leader != nil && canLead(w, leader, cfg, anyone):
			if servesAround(w, leader, well, end) {
				w.Reach(reached)
				return
			}
		case leader == nil && !canBeElected(w, well, cfg):
			w.Tell("nobody can be elected")
			return
		}
		switch {
		case w.Now < end || w.Failure != nil:
		case canBeElected(w, well, cfg):
			w.Fail("Liveness", "the network is %s for %v, and nobody leads and serves clients who can: %v; %v; %v",
				s.Name, cluster.RecoveryMax, well, leader, w.Network)
		case settled && leader != nil && !canLead(w, leader, cfg, anyone):
			w.Fail("Liveness", "the network is %s for %v, and n%d leads and cannot: %v; %v",
				s.Name, cluster.RecoveryMax, leader.ID, leader, w.Network)
		default:
			w.Tell("nobody can be elected any more")
			return
		}
	}
}

// mendVoters mends all voters that still have their directories, and returns those whose disks are sound. The others
// are mended too, because a leader counts on a voter as long as it responds.
func mendVoters(w *cluster.World, cfg raft.Configuration) (well []*cluster.Member) {
	for _, id := range cfg.Voters() {
		m := w.Member(id)
		if m.Standing != cluster.IsMember || m.Wiped {
			continue
		}
		operator.Mend(m)
		if !m.Disk.Rotten {
			well = append(well, m)
		}
	}
	return well
}

// drawLasting draws a shape for the network, and returns it with the situation that a leader in it is counted as.
func drawLasting(w *cluster.World, hub *cluster.Member) (fault.Shape, record.State) {
	switch w.Rand.IntN(5) {
	case 0:
		return fault.Star(w, hub), record.LeadsStar
	case 1:
		return fault.Ring(w), record.LeadsRing
	case 2:
		return anyShape(w), record.LeadsAnyShape
	}
	return fault.Bridge(w, hub), record.LeadsBridge
}

// anyShape cuts directions of links at random.
func anyShape(w *cluster.World) fault.Shape {
	part := loop.Pick(w.Rand, 200, 400, 600)
	cut := make(map[record.TraceLink]bool)
	for _, a := range w.Members {
		for _, b := range w.Members {
			cut[record.TraceLink{From: a.ID, To: b.ID}] = w.Chance(part)
		}
	}
	return fault.Shape{
		Name:  fmt.Sprintf("cut in %d of 1000 directions", part),
		Whole: func(a, b raft.NodeID) bool { return !cut[record.TraceLink{From: a, To: b}] },
	}
}

// servesAround reports whether clients are served at the leader and at all members that hear it and that it hears,
// before the leader changes or the time is over.
func servesAround(w *cluster.World, leader *cluster.Member, of []*cluster.Member, end time.Duration) bool {
	term, over, left := operator.LatestTerm(w), false, 0
	for _, m := range of {
		if w.Network.HearEachOther(leader, m) && !operator.IsOutdated(m, leader) {
			left++
			client.Probe(w, m, false, func() bool { return over }, func() { left-- })
		}
	}
	w.Run(end, func() bool { return left == 0 || operator.LatestTerm(w) != term })
	over = true
	return left == 0
}

// demandStays checks that a leader stays that a majority hears, and that hears this majority, whatever else is
// cut. It must serve clients, and it must stay when servers come back that have not heard it.
func demandStays(w *cluster.World) {
	leader, voters := w.Leader(), check.Voters(w)
	cfg := leader.Group.Status().Configuration.Configuration
	majority := map[raft.NodeID]bool{leader.ID: true}
	for _, i := range w.Rand.Perm(len(voters)) {
		if !cluster.Enough(cfg, func(id raft.NodeID) bool { return majority[id] }) {
			majority[voters[i].ID] = true
		}
	}
	breakConnections(w, leader, voters)
	w.Run(w.MendedAt+w.Knobs.LateMax, nil) // a pre-vote that was granted long ago may still elect another leader
	if w.Failure != nil || w.Leader() != leader {
		return
	}
	term, others := operator.LatestTerm(w), drawOthers(w, leader)
	fault.Take(w.Network, fault.Shape{Name: others.Name, Whole: func(a, b raft.NodeID) bool {
		return (a == leader.ID || b == leader.ID) && majority[a] && majority[b] || others.Whole(a, b)
	}})
	w.Tell("the network stays %s, and n%d hears %v; %v", others.Name, leader.ID, majority, w.Network)
	stays := func(what string) {
		if w.Failure == nil && (w.Leader() != leader || operator.LatestTerm(w) != term) {
			w.Fail("Liveness", "%s, and n%d leads no longer, or others do, too: %v; %v",
				what, leader.ID, leader, w.Network)
		}
	}
	w.Run(w.Now+leastTimeouts*w.Knobs.ElectionTimeout(), nil) // nothing is written, so all logs are equally good
	stays("a majority hears the leader")
	served := w.Failure == nil && servesAround(w, leader, voters, w.Now+w.Patience())
	stays("a majority hears the leader and writes")
	if w.Failure == nil && !served {
		w.Fail("Liveness", "a majority hears n%d, which leads, and clients are not served: %v; %v",
			leader.ID, leader, w.Network)
	}
	w.Run(w.Now+2*w.Knobs.ElectionTimeout(), nil)
	w.Network.Mend()
	w.Run(w.Now+2*w.Knobs.ElectionTimeout(), nil)
	stays("all links are mended")
}

// breakConnections notifies some voters, one after the other, that the leader cannot be reached, and checks that it
// leads on. The rest hears it, and each of these voters defends it again as soon as it hears it.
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
			" and it leads no longer, or others do, too: %v", leader.ID, leader)
	}
}

// drawOthers draws which links are whole beside those between the leader and its majority: all that are not the
// leader's, none, or any.
func drawOthers(w *cluster.World, leader *cluster.Member) fault.Shape {
	switch w.Rand.IntN(3) {
	case 0:
		return fault.Shape{Name: "but for links of the leader whole", Whole: func(a, b raft.NodeID) bool {
			return a != leader.ID && b != leader.ID
		}}
	case 1:
		return fault.Shape{Name: "cut but for links of the leader", Whole: func(a, b raft.NodeID) bool { return false }}
	}
	return anyShape(w)
}

// demandResigns checks that a leader resigns that hears no majority, or is heard by none, and that the others go
// on.
func demandResigns(w *cluster.World) {
	w.Run(w.MendedAt+w.Knobs.LateMax+2*w.Knobs.ElectionTimeout(), nil) // what was late has arrived
	leader, voters := w.Leader(), check.Voters(w)
	if w.Failure != nil || leader == nil {
		return
	}
	cfg := leader.Group.Status().Configuration.Configuration
	few := w.Rand.IntN(len(voters) / 2) // so many stay with the leader, and are no majority with it
	if len(voters) == 2 {
		few = 0
	}
	way := w.Rand.IntN(3) // 0: the leader does not hear the others; 1: they do not hear it; 2: both
	for _, i := range w.Rand.Perm(len(w.Members)) {
		o := w.Members[i]
		switch {
		case o == leader:
		case few > 0 && cfg.IsVoter(o.ID):
			few--
		default:
			w.Network.Link(leader.ID, o.ID).Cut = way != 0
			w.Network.Link(o.ID, leader.ID).Cut = way != 1
		}
	}
	w.Tell("n%d leads, and has no majority any more; %v", leader.ID, w.Network)
	expectResigned(w, leader)
	if w.Failure != nil {
		return
	}
	w.Reach(record.Resigns)
	if len(voters) > 2 {
		demandNext(w, leader, voters, cfg)
	}
	w.Network.Mend()
	awaitLeader(w)
}

// expectResigned waits until a leader without a majority must have resigned, and checks that it has.
func expectResigned(w *cluster.World, leader *cluster.Member) {
	term := leader.Group.Status().Term
	leads := func() bool { s := leader.Group.Status(); return s.Role == raft.Leader && s.Term == term }
	const slack = 3 // ticks: for messages that are in flight, and for the timer
	timeout := time.Duration(w.Knobs.Raft.ElectionTicks+slack) * plan.Tick * 1000 / time.Duration(leader.Rate)
	w.Run(w.Now+timeout, func() bool { return !leads() })
	if w.Failure == nil && leads() {
		w.Fail("Liveness", "n%d has had no majority for an election timeout, and leads: %v; %v",
			leader.ID, leader, w.Network)
	}
}

// demandNext checks that another voter that can lead comes to lead, and serves clients.
func demandNext(w *cluster.World, old *cluster.Member, voters []*cluster.Member, cfg raft.Configuration) {
	next := func() bool { l := w.Leader(); return l != nil && l != old && canLead(w, l, cfg, anyone) }
	served, over := false, false
	for _, m := range voters {
		if m != old {
			w.After(0, func() {
				client.Probe(w, m, false, func() bool { return served || over }, func() { served = true })
			})
		}
	}
	w.Run(w.Now+resignTimeouts*w.Knobs.ElectionTimeout(), func() bool { return served && next() })
	if over = true; w.Failure == nil && !(served && next()) {
		w.Fail("Liveness", "n%d has resigned, and the others find no leader that serves clients: %v; %v",
			old.ID, voters, w.Network)
	}
}
