package hashicorp_test

import (
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa/hashicorp"
)

func testOrder(t *testing.T, c *cluster) {
	s := c.bootstrap(1)
	var want []string
	var futures []raft.ApplyFuture
	for i := range 3000 {
		want = append(want, fmt.Sprint(i))
		futures = append(futures, s.ApplyLog(raft.Log{Data: []byte(want[i]), Extensions: []byte("x")}, 0))
	}
	is(t, s.Barrier(0).Error(), nil)
	items, _ := s.fsm.read()
	is(t, fmt.Sprint(items), fmt.Sprint(want))
	for i, f := range futures {
		is(t, f.Error(), nil)
		l := f.Response().(raft.Log)
		is(t, string(l.Data)+string(l.Extensions), want[i]+"x")
		is(t, l.Index, f.Index())
		is(t, l.Term, s.CurrentTerm())
		is(t, time.Since(l.AppendedAt) < time.Hour, true)
	}
}

func TestApplyOrder(t *testing.T) { onBoth(t, testOrder) }

func TestBatchingFSM(t *testing.T) {
	onBoth(t, func(t *testing.T, c *cluster) { c.batching = true; testOrder(t, c) })
}

func TestErrors(t *testing.T) {
	onBoth(t, func(t *testing.T, c *cluster) {
		leader := c.bootstrap(2)
		is(t, leader.VerifyLeader().Error(), nil)
		s := c.in(raft.Follower)
		for _, f := range []raft.Future{
			s.Apply(nil, 0), s.Barrier(0), s.VerifyLeader(), s.LeadershipTransfer(),
			s.AddVoter(s.ID, s.Address, 0, 0), s.RemoveServer(s.ID, 0, 0),
		} {
			is(t, f.Error(), raft.ErrNotLeader)
		}
		eventually(t, func() bool { a, id := s.LeaderWithID(); return a == leader.Address && id == leader.ID })
		is(t, s.Stats()["num_peers"], "1")
		s.stop()
		is(t, s.State(), raft.Shutdown)
		is(t, s.Apply(nil, 0).Error(), raft.ErrRaftShutdown)
		if err := leader.Apply(nil, 0).Error(); err != raft.ErrNotLeader {
			is(t, err, raft.ErrLeadershipLost)
		}
	})
}

func TestBootstrapOnOneServer(t *testing.T) {
	onBoth(t, func(t *testing.T, c *cluster) {
		a, b, late := c.server().start(), c.server().start(), c.server()
		is(t, len(a.members()), 0)
		is(t, a.BootstrapCluster(raft.Configuration{Servers: []raft.Server{b.Server}}).Error(), raft.ErrNotVoter)
		is(t, a.BootstrapCluster(raft.Configuration{Servers: []raft.Server{a.Server, a.Server}}).Error() != nil, true)
		is(t, a.BootstrapCluster(c.configuration()).Error(), nil)
		is(t, a.BootstrapCluster(c.configuration()).Error(), raft.ErrCantBootstrap)
		c.in(raft.Leader).put("a")
		late.start().has("a")
		is(t, late.BootstrapCluster(c.configuration()).Error(), raft.ErrCantBootstrap)
		c.in(raft.Leader).stop()
		c.in(raft.Leader).put("b")
	})
}

func TestRestartBeforeFirstElection(t *testing.T) {
	onBoth(t, func(t *testing.T, c *cluster) {
		c.onDisk = true
		a, b := c.server().start(), c.server()
		is(t, a.BootstrapCluster(c.configuration()).Error(), nil)
		a.stop()
		is(t, len(a.start().members()), 2)
		b.start()
		c.in(raft.Leader).put("a")
	})
}

func TestSnapshotAndRestart(t *testing.T) {
	onBoth(t, func(t *testing.T, c *cluster) {
		c.onDisk = true
		s := c.bootstrap(1)
		s.put("a")
		f := s.Snapshot()
		is(t, f.Error(), nil)
		_, r, err := f.Open()
		is(t, err, nil)
		data, _ := io.ReadAll(r)
		is(t, string(data), "[\"a\"]\n")
		s.put("b")
		first := s.Stats()["last_snapshot_index"]
		s.stop()
		s.conf.SnapshotInterval, s.conf.SnapshotThreshold = 10*time.Millisecond, 1
		is(t, s.start().BootstrapCluster(c.configuration()).Error(), raft.ErrCantBootstrap)
		s.has("a", "b")
		eventually(t, func() bool { last := s.Stats()["last_snapshot_index"]; return last != first && last != "0" })
	})
}

func TestRestartWithoutData(t *testing.T) {
	onBoth(t, func(t *testing.T, c *cluster) {
		c.bootstrap(3).put("a")
		s := c.in(raft.Follower)
		s.has("a")
		s.stop()
		s.start().BootstrapCluster(c.configuration()).Error()
		s.has("a")
		s.stop()
		s.start().has("a")
	})
}

func TestMembership(t *testing.T) {
	onBoth(t, func(t *testing.T, c *cluster) {
		a, b, late := c.bootstrap(1), c.server().start(), c.server()
		a.put("a")
		is(t, a.RemoveServer(a.ID, 0, 0).Error() != nil, true)
		f := a.AddNonvoter(b.ID, b.Address, 0, 0)
		is(t, f.Error(), nil)
		is(t, a.members()[1].Suffrage, raft.Nonvoter)
		is(t, a.AddVoter(b.ID, b.Address, f.Index(), 0).Error(), nil)
		is(t, a.RemoveServer(b.ID, f.Index(), 0).Error() != nil, true)
		is(t, a.AddNonvoter(b.ID, b.Address, 0, 0).Error(), nil)
		is(t, a.AddVoter("same address", b.Address, 0, 0).Error() != nil, true)
		is(t, a.RemoveServer("absent", 0, 0).Error(), nil)
		a.add(late.start())
		is(t, fmt.Sprint(a.members()), fmt.Sprint(c.configuration().Servers))
		late.has("a")
		eventually(t, func() bool { _, servers := b.fsm.read(); return servers == 3 })
		is(t, a.DemoteVoter(b.ID, 0, 0).Error(), nil)
		is(t, a.members()[1].Suffrage, raft.Nonvoter)
		is(t, a.RemoveServer(a.ID, 0, 0).Error(), nil)
		is(t, c.in(raft.Shutdown), a)
		is(t, c.in(raft.Leader), late)
	})
}

func TestConcurrentJoinsAndFailover(t *testing.T) {
	onBoth(t, func(t *testing.T, c *cluster) {
		a := c.bootstrap(1)
		var futures []raft.Future
		for range 4 {
			s := c.server().start()
			futures = append(futures, a.AddVoter(s.ID, s.Address, 0, 0))
		}
		for _, f := range futures {
			is(t, f.Error(), nil)
		}
		a.stop()
		is(t, len(c.in(raft.Leader).members()), 5)
	})
}

func TestRemoveAndAddAgain(t *testing.T) {
	onBoth(t, func(t *testing.T, c *cluster) {
		c.onDisk = true
		a, b := c.bootstrap(1), c.server().start()
		a.add(b)
		a.add(c.server().start()) // so that a stays the leader while b restarts
		a.put("a")
		is(t, a.RemoveServer(b.ID, 0, 0).Error(), nil)
		a.add(b)
		a.put("b")
		b.has("a", "b")
		is(t, b.Snapshot().Error(), nil)
		b.stop()
		b.start() // its FSM gets no command between the snapshot and the removal
		time.Sleep(settleTime)
		is(t, a.RemoveServer(b.ID, 0, 0).Error(), nil)
		eventually(t, func() bool { return !c.balsa || b.LastIndex() == 0 }) // it has set its data aside
		is(t, b.BootstrapCluster(c.configuration()).Error(), raft.ErrCantBootstrap)
		a.put("c")
		a.add(b)
		b.has("a", "b", "c")
		b.stop()
		b.start().has("a", "b", "c")
	})
}

func TestNotifications(t *testing.T) {
	onBoth(t, func(t *testing.T, c *cluster) {
		a, b := c.bootstrap(1), c.server()
		notify := make(chan bool, 10)
		b.conf.NotifyCh = notify
		is(t, receive(t, a.LeaderCh()), true)
		a.add(b.start())
		awaitObservation(a, func(o raft.PeerObservation) bool { return o.Peer == b.Server })
		a.put("first")
		b.has("first") // hashicorp/raft's target must know the configuration
		is(t, a.LeadershipTransferToServer(b.ID, b.Address).Error(), nil)
		is(t, receive(t, a.LeaderCh()), false)
		is(t, receive(t, notify), true)
		b.put("a")
		awaitObservation(a, func(o raft.LeaderObservation) bool { return o.LeaderID == b.ID })
		b.add(c.server().start())
		a.stop()
		awaitObservation(b, func(o raft.FailedHeartbeatObservation) bool { return o.PeerID == a.ID })
		b.stop()
		is(t, receive(t, notify), false)
	})
}

func receive(t *testing.T, c <-chan bool) bool {
	t.Helper()
	eventually(t, func() bool { return len(c) > 0 })
	return <-c
}

func awaitObservation[T any](s *server, match func(T) bool) {
	s.t.Helper()
	eventually(s.t, func() bool {
		if len(s.observations) == 0 {
			return false
		}
		data, ok := (<-s.observations).Data.(T)
		return ok && match(data)
	})
}

func TestRecoverCluster(t *testing.T) {
	onBoth(t, func(t *testing.T, c *cluster) {
		c.onDisk = true
		s := c.bootstrap(2)
		s.put("a")
		c.in(raft.Follower).stop()
		s.stop()
		alone := raft.Configuration{Servers: []raft.Server{s.Server}}
		if c.balsa {
			is(t, hashicorp.RecoverCluster(s.conf, &list{}, s.options, c.configuration()) != nil, true)
			is(t, hashicorp.RecoverCluster(s.conf, &list{}, s.options, alone), nil)
		} else {
			_, transport := raft.NewInmemTransport("")
			is(t, raft.RecoverCluster(s.conf, &list{}, s.store, s.store, s.snapshots, transport, alone), nil)
		}
		s.start().in(raft.Leader).put("b")
		is(t, fmt.Sprint(s.members()), fmt.Sprint(alone.Servers))
		s.add(c.server().start())
		c.servers[2].has("a", "b")
	})
}

func TestEnqueueTimeout(t *testing.T) {
	onBoth(t, func(t *testing.T, c *cluster) {
		s := c.bootstrap(1)
		s.put("first")
		want := []string{"first"}
		resume := make(chan struct{})
		s.fsm.blocked.Store(&resume) // the queues fill up behind the FSM
		var futures []raft.Future
		for slow := 0; slow < 10; {
			start := time.Now()
			futures = append(futures, s.Apply(fmt.Append(nil, len(futures)), 10*time.Millisecond))
			if slow++; time.Since(start) < 10*time.Millisecond {
				slow = 0
			}
		}
		close(resume)
		for i, f := range futures {
			if err := f.Error(); err != raft.ErrEnqueueTimeout {
				is(t, err, nil)
				want = append(want, fmt.Sprint(i))
			}
		}
		is(t, len(want) <= len(futures), true)
		s.put("last")
		s.has(append(want, "last")...)
	})
}
