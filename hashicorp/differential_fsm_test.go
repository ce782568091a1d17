package hashicorp_test

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa/hashicorp"
	"github.com/balsa-raft/balsa/transport/memnet"
)

func (c *cluster) restartAll() {
	for _, s := range c.servers {
		s.stop()
	}
	for _, s := range c.servers {
		s.start()
	}
}

func (s *server) count(item string) int {
	items, _ := s.fsm.read()
	return len(slices.DeleteFunc(items, func(other string) bool { return other != item }))
}

// callsBack returns a scenario whose FSM makes a call: in normal operation, in a snapshot and during a replay.
func callsBack(call func(api)) func(*testing.T, *cluster) {
	return func(t *testing.T, c *cluster) {
		c.hook = func(r api, command string) {
			if command == "order" || command == "Snapshot" {
				call(r)
			}
		}
		c.network.Host("127.0.0.9") // a server that is down
		leader := c.bootstrapOnDisks(3)
		c.see("Snapshot", completes(leader.Snapshot()))
		c.see("Apply", completes(leader.Apply([]byte("order"), 0)))
		time.Sleep(settleTime)
		c.restartAll()
		time.Sleep(settleTime)
		c.in(raft.Leader).put("after")
		c.see("follow-up commands", c.in(raft.Leader).count("invoice"))
	}
}

// stepsDown returns a scenario in which the leader steps down while its FSM is far behind the commit index.
func stepsDown(stepDown func(leader *server)) func(*testing.T, *cluster) {
	return func(t *testing.T, c *cluster) {
		var slow atomic.Value
		c.hook = func(r api, _ string) {
			if r == slow.Load() {
				time.Sleep(electionTimeout)
			}
		}
		for range 3 {
			s := c.server()
			s.conf.ShutdownOnRemove = false // hashicorp/raft would not complete the futures
			s.start()
		}
		leader := c.bootstrap(0)
		time.Sleep(2 * electionTimeout)
		slow.Store(leader.api)
		var futures []raft.ApplyFuture
		for range 15 {
			futures = append(futures, leader.Apply([]byte("slow"), 0))
			time.Sleep(time.Millisecond)
		}
		barrier := leader.Barrier(0)
		time.Sleep(electionTimeout / 5)
		stepDown(leader)
		for _, f := range futures {
			c.see("Apply", f.Error())
			c.see("it has a response", f.Response() != nil)
		}
		c.see("Barrier", barrier.Error())
	}
}

var fsmScenarios = map[string]func(*testing.T, *cluster){
	"FSM calls Apply": callsBack(func(r api) { r.Apply([]byte("invoice"), 0); r.Barrier(0) }),
	"FSM waits for VerifyLeader": callsBack(func(r api) {
		if r.VerifyLeader().Error() == nil {
			r.Apply([]byte("invoice"), 0)
		}
	}),
	"FSM waits for a transfer": callsBack(func(r api) {
		address, id := r.LeaderWithID()
		r.LeadershipTransferToServer(id+"-absent", address+"0").Error()
	}),
	"FSM changes the members": callsBack(func(r api) {
		r.AddNonvoter("extra", "127.0.0.9:7000", 0, 0)
		r.RemoveServer("extra", 0, 0)
	}),
	"FSM reads the status": callsBack(func(r api) {
		r.Stats()
		r.BootstrapCluster(r.GetConfiguration().Configuration()).Error()
	}),
	"Persist waits for Apply": func(t *testing.T, c *cluster) {
		s := c.server()
		persist := func(raft.SnapshotSink) error {
			time.Sleep(electionTimeout)
			return s.Apply(nil, 0).Error()
		}
		s.wrap = func(l *list) raft.FSM { return fixedSnapshot{l, snapshotFunc(persist)} }
		s.start().bootstrapAlone().put("a")
		first := s.Snapshot()
		c.see("Snapshot", first.Error())
		second := s.Snapshot()
		time.Sleep(electionTimeout / 2)
		first.Open()
		c.see("a Snapshot that overlaps with Open", second.Error())
	},
	"slow FSM and a transfer":  stepsDown(func(s *server) { s.LeadershipTransfer() }),
	"slow FSM and a partition": stepsDown(func(s *server) { s.isolate(false) }),
	"slow FSM and a demotion":  stepsDown(func(s *server) { s.DemoteVoter(s.ID, 0, 0) }),
	"slow FSM and a removal":   stepsDown(func(s *server) { s.RemoveServer(s.ID, 0, 0) }),
	"slow FSM and a removal by the next leader": stepsDown(func(s *server) {
		s.LeadershipTransfer().Error()
		s.in(raft.Leader).RemoveServer(s.ID, 0, 0)
	}),
}

// The tests below promise more than hashicorp/raft does.

func TestFSMFillsTheQueue(t *testing.T) {
	onBalsa(t, func(t *testing.T, c *cluster) {
		var futures []raft.Future
		c.hook = func(r api, command string) {
			for i := 0; command == "order" && i < 68_000; i++ {
				futures = append(futures, r.Barrier(0))
			}
		}
		c.bootstrap(1).put("order")
		is(t, futures[1<<16].Error(), nil)
		rejected := func(f raft.Future) bool { return f.Error() == raft.ErrEnqueueTimeout }
		is(t, slices.ContainsFunc(futures, rejected), true)
	})
}

func TestFSMCallsBackDuringRestoreAndShutdown(t *testing.T) {
	onBalsa(t, func(t *testing.T, c *cluster) {
		c.hook = func(r api, call string) {
			if call == "stop" {
				r.Shutdown()
			}
			for range 2000 {
				r.Barrier(0)
			}
			r.VerifyLeader().Error()
			if r.Restore(&raft.SnapshotMeta{}, nil, 0) == nil {
				t.Error("the FSM has called Restore")
			}
		}
		s := c.bootstrap(1)
		is(t, s.restore(`["old"]`), nil)
		s.Apply([]byte("stop"), 0)
		s.has("old", "stop")
	})
}

// TestPlannedStepDownsUnderLoad: every command that is applied is acknowledged, and every server gets to lead.
func TestPlannedStepDownsUnderLoad(t *testing.T) {
	onBalsa(t, func(t *testing.T, c *cluster) {
		c.hook = func(api, string) { time.Sleep(5 * time.Millisecond) }
		c.bootstrap(5)
		var acknowledged atomic.Int64
		var done atomic.Bool
		var writers sync.WaitGroup
		defer done.Store(true)
		for i, s := range c.servers {
			for _, peer := range c.servers[:i] {
				delay := time.Duration(i*i) * time.Millisecond
				c.network.BothWays(hostOf(s.Address), hostOf(peer.Address), memnet.Link{Delay: delay})
			}
			for range 8 {
				writers.Go(func() {
					for ; !done.Load(); time.Sleep(20 * time.Millisecond) {
						if s.Apply([]byte("x"), 0).Error() == nil {
							acknowledged.Add(1)
						}
					}
				})
			}
		}
		leaders := map[*server]bool{}
		next := func() *server { time.Sleep(electionTimeout); return c.in(raft.Leader) }
		for range 6 {
			s := next()
			leaders[s] = true
			is(t, s.LeadershipTransfer().Error(), nil)
		}
		is(t, len(leaders), 5)
		s := next()
		is(t, s.DemoteVoter(s.ID, 0, 0).Error(), nil)
		s = next()
		is(t, s.RemoveServer(s.ID, 0, 0).Error(), nil)
		done.Store(true)
		writers.Wait()
		is(t, next().count("x"), int(acknowledged.Load()))
	})
}

func TestNextLeaderCommitsAfterATransfer(t *testing.T) {
	onBalsa(t, func(t *testing.T, c *cluster) {
		leader, next := c.bootstrapOnDisks(5), c.in(raft.Follower)
		far := memnet.Link{Delay: electionTimeout / 20}
		for _, s := range c.servers {
			for _, from := range []*server{leader, next} {
				if s != leader && s != next {
					c.network.BothWays(hostOf(from.Address), hostOf(s.Address), far)
				}
			}
		}
		f := leader.Apply(nil, 0)
		time.Sleep(time.Millisecond)
		leader.LeadershipTransferToServer(next.ID, next.Address)
		is(t, f.Error(), nil)
	})
}

func TestAddVoterThatLags(t *testing.T) {
	onBalsa(t, func(t *testing.T, c *cluster) {
		leader, slow, resume := c.bootstrap(2), c.server().start(), make(chan struct{})
		slow.fsm.blocked.Store(&resume)
		leader.put("a")
		err, suffrage := leader.AddVoter(slow.ID, slow.Address, 0, 0).Error(), leader.members()[2].Suffrage
		close(resume)
		is(t, err != nil, true)
		is(t, suffrage, raft.Nonvoter)
		leader.add(slow)
		leader.stop()
		c.in(raft.Leader).put("b")
	})
}

func TestFourthVoterThatLags(t *testing.T) {
	onBalsa(t, func(t *testing.T, c *cluster) {
		leader, slow, resume := c.bootstrap(3), c.server().start(), make(chan struct{})
		defer close(resume)
		slow.fsm.blocked.Store(&resume)
		leader.put("a")
		added := leader.AddVoter(slow.ID, slow.Address, 0, 0)
		time.Sleep(30 * electionTimeout)
		is(t, leader.members()[3].Suffrage, raft.Nonvoter)
		is(t, added.Error(), nil)
		is(t, leader.members()[3].Suffrage, raft.Voter)

		// As the third of three voters, it would promise a fault tolerance that the cluster does not have.
		other := c.servers[slices.IndexFunc(c.servers, func(s *server) bool { return s != leader })]
		is(t, leader.RemoveServer(other.ID, 0, 0).Error(), nil)
		is(t, leader.members()[2].Suffrage, raft.Nonvoter)
	})
}

func TestAddVoterIsCanceled(t *testing.T) {
	onBoth(t, func(t *testing.T, c *cluster) {
		leader, down := c.bootstrap(3), c.server()
		added := leader.AddVoter(down.ID, down.Address, 0, 0)
		time.Sleep(electionTimeout)
		is(t, leader.RemoveServer(down.ID, 0, 0).Error(), nil)
		is(t, added.Error(), nil)
	})
}

func TestObserverDeregistersItself(t *testing.T) {
	onBalsa(t, func(t *testing.T, c *cluster) {
		s := c.server().start()
		r := s.api.(*hashicorp.Raft)
		var once *hashicorp.Observer
		once = hashicorp.NewObserver(make(chan raft.Observation), true, func(*raft.Observation) bool {
			r.DeregisterObserver(once)
			return true
		})
		r.RegisterObserver(once)
		s.bootstrapAlone().put("a")
		time.Sleep(electionTimeout)
		blocked := hashicorp.NewObserver(make(chan raft.Observation), true, nil)
		r.RegisterObserver(blocked)
		s.add(c.server().start())
		r.DeregisterObserver(blocked)
		is(t, blocked.GetNumDropped(), 1)
	})
}
