package diagnosis

import (
	"cmp"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/health"
)

// The check of the round trips between members.

// longLinks scales with the heartbeat interval, which an operator raises for members that are very far apart.
func (c *cluster) longLinks() []link {
	return c.links(func(l link) bool {
		heartbeat := l.from.seen.Report.Heartbeat
		isLong := l.peer().RTT.exceeds(max(heartbeat/2, rttMin)) || l.degradedDelay() >= rttMin
		includesPauses := l.from.lacksCPU() || l.to.lacksCPU()
		carriesRequests := !l.from.Replica || !l.to.Replica
		return heartbeat > 0 && !l.peer().Down && isLong && !includesPauses && carriesRequests
	})
}

// slowLinks returns the long links that the timeouts do not suit, whose round trips vary as with packet loss, or that
// are much slower than a detour. Mere distance is no fault.
func (c *cluster) slowLinks() []link {
	return slices.DeleteFunc(c.longLinks(), func(l link) bool {
		rtt := l.peer().RTT
		isSteady := rtt.P99 < rttSpread*rtt.P50
		return isSteady && !l.exceedsTimeouts() && l.degradedDelay() == 0 && !c.hasFasterDetour(l)
	})
}

const rttHeartbeats, rttSpread, rttDetourFactor = 4, 4, 4

// degradedDelay returns the current round trip of a link that makes its member degraded, and zero for any other.
func (l link) degradedDelay() time.Duration {
	r := l.from.seen.Report
	if r.Leader != l.to.ID || !r.Health.isDegraded(health.Link) {
		return 0
	}
	return r.Health.delay(health.Link)
}

func (l link) roundTrip() time.Duration { return max(l.peer().RTT.Mean, l.degradedDelay()) }

// hasFasterDetour finds a slow link between two followers, which makes neither of them degraded.
func (c *cluster) hasFasterDetour(l link) bool {
	return slices.ContainsFunc(c.running(), func(via *member) bool {
		first, second := link{l.from, via}.peer().RTT, link{via, l.to}.peer().RTT
		isMeasured := min(first.Count, second.Count) >= SamplesMin
		return isMeasured && l.peer().RTT.exceeds(rttDetourFactor*(first.Mean+second.Mean))
	})
}

// exceedsTimeouts is false for a replica: it starts no election, and longer timeouts would only slow down failover.
func (l link) exceedsTimeouts() bool {
	return !l.hasReplica() && l.peer().RTT.exceeds(rttHeartbeats*l.from.seen.Report.Heartbeat)
}

// checkDistantLeader reports a leader that is far from all other voters, which are close to each other.
func checkDistantLeader(c *cluster) []Finding {
	long := slices.DeleteFunc(c.longLinks(), func(l link) bool { return l.from.Learner || l.to.Learner })
	others := slices.DeleteFunc(c.runningVoters(), func(m *member) bool { return !link{c.leader, m}.isIn(long) })
	if len(others) < max(c.quorum(), 2) || !slices.Equal(c.blame(long), []*member{c.leader}) {
		return nil
	}
	near := link{others[0], others[1]}.peer().RTT
	if near.Count < SamplesMin || 2*near.P99 > long[0].peer().RTT.Mean || movesLeadership(c.leader, others[0]) {
		return nil
	}
	return []Finding{{
		Severity: Notice, Members: []string{c.leader.title},
		Problem:  sprintf("The leader %s is far from the other voters.", c.leader.title),
		Evidence: []string{sprintf("from %s to %s: %s", long[0].from.title, long[0].to.title, long[0].peer().RTT)},
		advice: remedy.Do(remedy.MoveLeader, "Unless most clients are near it, transfer leadership to %s.",
			others[0].title),
		commands: c.about(others[0].argument).Run(remedy.MoveLeader),
	}}
}

// rttMin is the round-trip time below which no link is slow. A busy host alone can take that long to respond.
const rttMin = 50 * time.Millisecond

func checkSlowNetwork(c *cluster) []Finding {
	slow := c.slowLinks()
	if len(slow) == 0 {
		return checkDistantLeader(c)
	}
	worst := slices.MaxFunc(slow, func(a, b link) int { return cmp.Compare(a.roundTrip(), b.roundTrip()) })
	blamed, rtt := c.blame(slow), worst.roundTrip()
	f := Finding{
		Severity: Warning, Members: titles(blamed),
		Problem: sprintf("Round trips %s %s are slow: they take %s.", pick(len(blamed), "to", "between"),
			list(titles(blamed)), duration(rtt)),
		advice: remedy.Do(remedy.FixNetwork,
			"Look for congestion, packet loss or a slow proxy on that path, and for a host without idle CPU."),
		commands: worst.ping(remedy.Ping),
	}
	if worst.exceedsTimeouts() {
		heartbeat := rtt.Round(50 * time.Millisecond).Milliseconds()
		f.advise(remedy.Do(remedy.FixSettings, " If the members are just far apart, restart each with "+
			"--heartbeat-interval %d --election-timeout %d.", heartbeat, 10*heartbeat))
	}
	for _, l := range slow {
		f.Evidence = append(f.Evidence, sprintf("from %s to %s: %s", l.from.title, l.to.title, l.peer().RTT))
	}
	others := slices.DeleteFunc(c.runningVoters(), func(m *member) bool { return slices.Contains(blamed, m) })
	if len(others) > 0 && len(blamed) == 1 {
		c.adviseTransfer(&f, blamed[0], others[0])
	}
	return []Finding{f}
}
