package raft

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// losses are the ways in which a stopped server loses acknowledged entries. Each restarts it.
var losses = map[string]func(*world, *server){
	"removed": func(w *world, s *server) { s.disk.removeGroup(); w.start(s) },
	"hole":    func(w *world, s *server) { s.disk.corrupt(1, false); w.start(s) },
	"tail":    func(w *world, s *server) { s.disk.corrupt(2, true); w.start(s) },
	"wiped":   func(w *world, s *server) { w.lost = s; w.startReplacement(s) },
}

// secondFailures strike while the server recovers.
var secondFailures = map[string]func(*world, *server){
	"crash": func(w *world, s *server) { w.crashServer(s); w.start(s) },
	"power cut": func(w *world, _ *server) {
		for _, s := range w.servers {
			w.crashServer(s)
			w.start(s)
		}
	},
	"election": func(w *world, _ *server) { w.forceElection(w.server(2)) },
	"stalled disk": func(w *world, s *server) {
		for _, other := range w.servers {
			other.manualPersist = other == s
		}
		w.run(w.config.ElectionTicks + 1)
		w.crash(s, 0, 0)
		w.start(s)
	},
}

// TestRecoverySurvivesASecondFailure: only n1 and n3 have two committed entries, and one of them loses its copy. At
// each step of its recovery, on slow disks, a second failure strikes. Then the server with the best log goes down, and
// the others campaign. No committed entry may be lost, and the cluster must converge once that server is back.
func TestRecoverySurvivesASecondFailure(t *testing.T) {
	long.Sweep(t)
	for loss := range losses {
		t.Run(loss, func(t *testing.T) {
			for failure := range secondFailures {
				for _, r := range []recovery{{victim: 3}, {victim: 3, snapshot: true}, {victim: 1}} {
					r.loss, r.failure = loss, failure
					for r.play(t) {
						r.step++
					}
				}
			}
		})
	}
}

// recovery is one run of TestRecoverySurvivesASecondFailure.
type recovery struct {
	loss, failure string
	victim        NodeID // n1 is the leader
	snapshot      bool   // the leader has compacted its log
	step          int    // at which the second failure strikes
}

// play returns false if the recovery is complete before the step of the second failure.
func (r recovery) play(t *testing.T) bool {
	defer func() {
		if v := recover(); v != nil {
			t.Fatalf("%+v: %v", r, v)
		}
	}()
	w := newLaggingWorld()
	if l := w.server(1); r.snapshot {
		w.compact(l, l.applied)
		w.settle(l)
	}
	victim := w.server(r.victim)
	w.crash(victim, 0, 0)
	losses[r.loss](w, victim)
	for _, s := range w.servers {
		s.manualPersist = true
	}
	if r.victim == 1 || w.lost != nil {
		w.healAll() // an election or a replacement needs n2
	}
	for range r.step {
		if w.hasRecovered(victim) {
			return false
		}
		w.stepSlowly()
	}
	if r.step == 500 {
		violate("liveness", "the recovery does not complete")
	}
	w.healAll()
	secondFailures[r.failure](w, victim)
	w.loseBestLog()
	w.checkLiveness()
	if !w.hasRecovered(victim) {
		violate("liveness", "n%d is not a voter again", victim.id)
	}
	return true
}

// newLaggingWorld returns three servers, led by n1. n2 is partitioned from it, and has missed two committed entries.
func newLaggingWorld() *world {
	c := newCluster(3, Config{ElectionTicks: 4, HeartbeatTicks: 1, AppendBytesMax: 1, FirstLeader: 1})
	w := &world{cluster: c, rand: rand.New(rand.NewPCG(1, 0)), fifo: 100}
	w.confirms = true
	for _, s := range w.servers {
		s.rand, s.incarnation = w.rand, nthIncarnation(s.id, 1)
		w.start(s)
	}
	w.deliverAll()
	w.cut[link{1, 2}] = true
	err := w.propose(w.server(1), "x", "y")
	w.settle(w.server(1))
	w.deliverAll()
	if !w.isCommitted("y") {
		violate("liveness", "the first commands are not committed: %v", err)
	}
	return w
}

// hasRecovered reports whether s is a voter that has all committed entries on its disk.
func (w *world) hasRecovered(s *server) bool {
	c := w.members()
	m, _ := c.Member(s.id)
	complete := len(s.disk.log) >= len(w.checks.committed) && !s.disk.isBehindLostLog()
	return complete && c.AtRest() && m.Incarnation == s.incarnation
}

// stepSlowly delivers one message, or else completes one save, or else lets a tick pass.
func (w *world) stepSlowly() {
	saving := slices.IndexFunc(w.servers, func(s *server) bool { return len(s.disk.saves) > 0 })
	switch {
	case len(w.network) > 0:
		w.deliver(w.network[0])
	case saving >= 0:
		w.persist(w.servers[saving], 1)
		w.settle(w.servers[saving])
	default:
		w.tickAll()
	}
}

// loseBestLog crashes the server with the most up-to-date log, and makes each of the others campaign.
func (w *world) loseBestLog() {
	best := w.server(1)
	for _, s := range w.servers {
		s.manualPersist = false
		if !s.raft.log.upToDate(best.raft.log.lastTerm(), best.raft.log.last) {
			best = s
		}
	}
	w.crash(best, 0, 0)
	w.network = slices.DeleteFunc(w.network, func(p *packet) bool { return p.from == best.id })
	for _, s := range w.servers {
		w.forceElection(s)
		w.run(1)
	}
}

// forceElection makes s campaign without a pre-vote, which would hide a wrong vote.
func (w *world) forceElection(s *server) {
	if s.raft != nil && s.raft.role != Leader && s.raft.mayStand() {
		s.raft.startElection(true)
		w.settle(s)
	}
}

// run lets ticks pass, and delivers all messages after each.
func (w *world) run(ticks int) {
	for range ticks {
		w.tickAll()
		w.deliverAll()
	}
}
