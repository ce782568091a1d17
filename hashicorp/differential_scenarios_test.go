package hashicorp_test

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa/hashicorp"
)

// settleTime is long enough for an election, a replacement and a few dials.
const settleTime = 10 * electionTimeout

func (c *cluster) hasLeader() bool {
	return slices.ContainsFunc(c.servers, func(s *server) bool { return s.api != nil && s.State() == raft.Leader })
}

func (s *server) bootstrapAlone() *server {
	is(s.t, s.BootstrapCluster(raft.Configuration{Servers: []raft.Server{s.Server}}).Error(), nil)
	eventually(s.t, func() bool { return s.State() == raft.Leader })
	return s
}

func (s *server) backup() (*raft.SnapshotMeta, io.Reader) {
	f := s.Snapshot()
	is(s.t, f.Error(), nil)
	meta, r, err := f.Open()
	is(s.t, err, nil)
	return meta, r
}

// completes reports whether a future completes within settleTime.
func completes(f raft.Future) bool {
	done := make(chan struct{})
	go func() { f.Error(); close(done) }()
	select {
	case <-done:
		return true
	case <-time.After(settleTime):
		return false
	}
}

var scenarios = map[string]func(*testing.T, *cluster){
	"start": func(t *testing.T, c *cluster) {
		a := c.server().start()
		c.server()
		c.see("Snapshot without entries", a.Snapshot().Error())
		c.see("BootstrapCluster", a.BootstrapCluster(c.configuration()).Error())
		for range 9 {
			time.Sleep(electionTimeout / 10)
			c.see("State at the start", a.State())
		}
		time.Sleep(settleTime)
		c.see("State without a quorum", a.State())
		c.see("Apply without a leader", a.Apply(nil, 0).Error())
	},
	"simultaneous start": func(t *testing.T, c *cluster) {
		for range 3 {
			c.server().start()
		}
		bootstrapsAtOnce := func(servers ...*server) bool {
			var calls sync.WaitGroup
			start := time.Now()
			for _, s := range servers {
				calls.Go(func() { s.BootstrapCluster(c.configuration()).Error() })
			}
			calls.Wait()
			return time.Since(start) < electionTimeout/10
		}
		c.see("BootstrapCluster returns at once", bootstrapsAtOnce(c.servers...))
		c.in(raft.Leader).put("a")
		late := c.server()
		defer late.isolate(true)()
		c.see("`BootstrapCluster` returns at once if a peer does not respond", bootstrapsAtOnce(late.start()))
	},
	"one server": func(t *testing.T, c *cluster) {
		s, start := c.server().start(), time.Now()
		is(t, s.BootstrapCluster(c.configuration()).Error(), nil)
		c.see("Heartbeat timeouts for which `BootstrapCluster` of a single voter blocks",
			fmt.Sprintf("%.1f", float64(time.Since(start))/float64(electionTimeout)))
		c.in(raft.Leader)
		first := s.Apply(nil, 0)
		c.see("Apply", first.Error())
		c.see("`Index` of the first command", first.Index())
		c.see("`Apply` of more than 48 MiB", s.Apply(make([]byte, 48<<20), 0).Error())
		var stats []string
		for _, key := range slices.Sorted(maps.Keys(s.Stats())) {
			if !strings.Contains(key, "_version_") && !strings.HasSuffix(key, "_term") && key != "members_pending" {
				stats = append(stats, key)
			}
		}
		c.see("Stats", stats)
		c.see("`Stats` has `last_log_term`, `last_snapshot_term` and the version ranges", len(s.Stats()) > len(stats)+1)
		c.see("`Observation.Raft` is set", (<-s.observations).Raft != nil)
		c.see("LeadershipTransfer without a peer", s.LeadershipTransfer().Error())
	},
	"observers": func(t *testing.T, c *cluster) {
		c.bootstrap(3)
		s, votes := c.in(raft.Follower), false
		time.Sleep(settleTime)
		for len(s.observations) > 0 {
			_, vote := (<-s.observations).Data.(raft.RequestVoteRequest)
			votes = votes || vote
		}
		c.see("Observers get `RequestVoteRequest`", votes)
		for range 20 {
			time.Sleep(electionTimeout / 3)
			c.see("LastContact on a follower is recent", time.Since(s.LastContact()) <= electionTimeout/5)
		}
		c.in(raft.Leader).stop()
		c.in(raft.Follower).stop()
		time.Sleep(settleTime)
		c.see("`LastContact` is zero while there is no leader", c.in(raft.Candidate).LastContact().IsZero())
	},
	"blocked FSM": func(t *testing.T, c *cluster) {
		a, resume := c.bootstrap(2), make(chan struct{})
		defer close(resume)
		time.Sleep(settleTime)
		b := c.in(raft.Follower)
		a.fsm.blocked.Store(&resume)
		b.fsm.blocked.Store(&resume)
		applied := a.Apply(nil, 0)
		time.Sleep(settleTime)
		c.see("`AppliedIndex` counts a command that the FSM has not finished", a.AppliedIndex() == a.LastIndex())
		c.see("`VerifyLeader` returns while the FSM lags", completes(a.VerifyLeader()))
		c.see("Apply returns while the FSM lags", completes(applied))
		a.LeadershipTransfer().Error()
		time.Sleep(settleTime)
		c.see("`State` of an elected leader whose FSM lags", b.State())
	},
	"restart": func(t *testing.T, c *cluster) {
		c.onDisk = true
		s := c.bootstrap(1)
		s.put("a")
		is(t, s.Snapshot().Error(), nil)
		s.put("b")
		time.Sleep(settleTime)
		snapshot := s.Stats()["last_snapshot_index"]
		s.stop()
		s.start()
		time.Sleep(electionTimeout / 2)
		c.see("calls of the FSM before the election", s.fsm.takeCalls())
		c.see("last_snapshot_index survives a restart", s.Stats()["last_snapshot_index"] == snapshot)
		time.Sleep(settleTime)
		c.see("`StoreConfiguration` is called again after a snapshot was restored", len(s.fsm.takeCalls()) > 1)
		s.stop()
		s.conf.LocalID = "renamed"
		err := s.open()
		c.see("`NewRaft` with data of another `LocalID`", err)
		is(t, !c.balsa || strings.Contains(err.Error(), `server "node0", but LocalID is "renamed"`), true)
	},
	"new address": func(t *testing.T, c *cluster) {
		c.onDisk = true
		leader := c.bootstrap(3)
		s := c.in(raft.Follower)
		time.Sleep(settleTime)
		s.stop()
		s.Address = "127.0.0.9:7000"
		s.start()
		time.Sleep(settleTime)
		c.see("A server that restarts at a new IP address updates the configuration",
			slices.Contains(leader.members(), s.Server))
	},
	"in-memory servers return": func(t *testing.T, c *cluster) {
		c.bootstrap(3).put("a")
		for round := range 3 { // the second survivor has itself rejoined before
			time.Sleep(settleTime)
			survivor := c.servers[round]
			for _, s := range c.servers {
				if s != survivor {
					s.stop()
				}
			}
			time.Sleep(settleTime)
			c.see("a lone survivor leads", c.hasLeader())
			back := c.servers[(round+1)%3].start()
			if round != 1 { // a server that was added does not know the others
				back.BootstrapCluster(c.configuration()).Error()
			}
			c.in(raft.Leader).put(fmt.Sprint(round))
			time.Sleep(settleTime)
			items, _ := back.fsm.read()
			c.see("state of the server that has returned", items)
		}
	},
	"lost disk": func(t *testing.T, c *cluster) {
		c.onDisk = true
		c.bootstrap(3).put("a")
		time.Sleep(settleTime)
		c.servers[1].stop()
		c.servers[2].stop()
		time.Sleep(settleTime)
		c.servers[1].wipe().start()
		time.Sleep(4 * settleTime)
		c.see("A server that has lost its disk completes a quorum", c.hasLeader())
		c.servers[0].stop()
		err := error(nil)
		if s := c.servers[0]; c.balsa {
			err = hashicorp.RecoverCluster(s.conf, &list{}, s.options, c.configuration())
		} else {
			_, transport := raft.NewInmemTransport("")
			err = raft.RecoverCluster(s.conf, &list{}, s.store, s.store, s.snapshots, transport, c.configuration())
		}
		c.see("`RecoverCluster` with several servers", err)
	},
	"different bootstraps": func(t *testing.T, c *cluster) {
		a, b := c.server().start(), c.server().start()
		heal := b.isolate(false)
		is(t, a.BootstrapCluster(c.configuration()).Error(), nil)
		c.server()
		is(t, b.BootstrapCluster(c.configuration()).Error(), nil)
		heal()
		time.Sleep(2 * settleTime)
		c.see("Servers that bootstrap with different sets of IDs elect a leader", c.hasLeader())
	},
	"add a server that rejects": func(t *testing.T, c *cluster) {
		a, b, other := c.server().start().bootstrapAlone(), c.server().start().bootstrapAlone(), c.server().start()
		a.put("a")
		c.see("`AddNonvoter` with an ID that is not the server's", a.AddNonvoter("typo", other.Address, 0, 0).Error())
		is(t, c.balsa || a.RemoveServer("typo", 0, 0).Error() == nil, true)
		err := a.AddVoter(b.ID, b.Address, 0, 0).Error()
		if !c.balsa && err == raft.ErrLeadershipLost { // both lead the same term, so either may step down
			err = nil
		}
		c.see("`AddVoter` of a server that has bootstrapped its own cluster", err)
		is(t, !c.balsa || strings.Contains(err.Error(), "cluster ID mismatch") && len(a.members()) == 1, true)
	},
	"add a server that is down": func(t *testing.T, c *cluster) {
		a, b := c.bootstrap(1), c.server()
		err := a.AddVoter(b.ID, b.Address, 0, 0).Error()
		c.see("`AddVoter` of a server that is down, and needed for the quorum", err)
		time.Sleep(settleTime)
		c.see("`Apply` after that", a.Apply(nil, 0).Error())
		b.start()
		time.Sleep(4 * settleTime)
		a = c.in(raft.Leader)
		down := c.server()
		down.ID = "first"
		c.see("`AddVoter` of a third voter that is down", a.AddVoter(down.ID, down.Address, 0, 0).Error())
		c.see("`GetConfiguration` sorts by ID, and not by the time of addition", a.members()[0].ID == down.ID)
		c.see("`Suffrage` of that server", sorted(a.members())[0].Suffrage)
		down.conf.LocalID = down.ID
		down.start()
		time.Sleep(4 * settleTime)
		calls := a.fsm.takeCalls()
		c.see("the configuration once it has started", fmt.Sprint(sorted(a.members()), calls[len(calls)-1]))
		a.stop()
		c.in(raft.Leader).put("a")
	},
	"add a fourth voter that is down": func(t *testing.T, c *cluster) {
		a := c.bootstrap(3)
		fourth, fifth, start := c.server(), c.server(), time.Now()
		c.see("AddVoter", a.AddVoter(fourth.ID, fourth.Address, 0, 0).Error())
		is(t, time.Since(start) < 3*electionTimeout, true)
		c.see("the leader's configuration", sorted(a.members()))
		time.Sleep(4 * settleTime)
		c.see("a follower's configuration", sorted(c.in(raft.Follower).members()))
		calls := a.fsm.takeCalls()
		c.see("the FSM's configuration", calls[len(calls)-1])
		c.see("`AddVoter` of a fifth voter that is down", a.AddVoter(fifth.ID, fifth.Address, 0, 0).Error())
		fourth.start()
		fifth.start()
		time.Sleep(4 * settleTime)
		c.in(raft.Follower).stop()
		a.stop()
		c.in(raft.Leader).put("a")
	},
	"late initial voter": func(t *testing.T, c *cluster) {
		a, _, late := c.server().start(), c.server().start(), c.server()
		late.options.InMemory = false // without UnsafeRejoin
		is(t, a.BootstrapCluster(c.configuration()).Error(), nil)
		c.in(raft.Leader).put("a")
		c.in(raft.Leader).stop()
		late.start()
		time.Sleep(2 * settleTime)
		c.see("An initial voter that first starts after the leader has failed completes a quorum", c.hasLeader())
		late.BootstrapCluster(c.configuration()).Error()
		c.in(raft.Leader).put("b")
	},
	"remove": func(t *testing.T, c *cluster) {
		c.onDisk = true
		a, removed := c.bootstrap(4), c.in(raft.Follower)
		is(t, a.RemoveServer(removed.ID, 0, 0).Error(), nil)
		time.Sleep(settleTime)
		c.see("A removed server keeps its log", removed.LastIndex() > 0)
		c.see("a removed server keeps running", removed.State() != raft.Shutdown)
		removed.stop()
		c.in(raft.Follower).stop()
		time.Sleep(settleTime)
		c.see("`RemoveServer` that leaves no reachable quorum", a.RemoveServer(c.in(raft.Follower).ID, 0, 0).Error())
	},
	"leader leaves": func(t *testing.T, c *cluster) {
		a := c.bootstrap(4)
		c.see("DemoteVoter", a.DemoteVoter(a.ID, 0, 0).Error())
		time.Sleep(settleTime)
		c.see("State after that", a.State())
		b := c.in(raft.Leader)
		c.see("RemoveServer", b.RemoveServer(b.ID, 0, 0).Error())
		time.Sleep(settleTime)
		c.see("State after that", b.State())
	},
	"transfer": func(t *testing.T, c *cluster) {
		a := c.bootstrap(3)
		time.Sleep(settleTime)
		b := c.in(raft.Follower)
		heal := b.isolate(true)
		a.put("a")
		transfer := a.LeadershipTransferToServer(b.ID, b.Address)
		time.Sleep(electionTimeout / 10)
		c.see("`Apply` during a leadership transfer that fails", a.Apply(nil, 0).Error())
		c.see("a transfer to a partitioned server", transfer.Error())
		heal()
		time.Sleep(2 * settleTime)
		a = c.in(raft.Leader)
		b = c.in(raft.Follower)
		defer a.isolate(true)()
		a.Apply(nil, 0)
		time.Sleep(time.Millisecond)
		transfer = a.LeadershipTransferToServer(b.ID, b.Address)
		c.see("A leadership transfer during which the leader loses its quorum", transfer.Error())
	},
	"snapshots": func(t *testing.T, c *cluster) {
		s := c.bootstrap(1)
		s.put("a")
		var futures []raft.SnapshotFuture
		for range 8 {
			futures = append(futures, s.Snapshot())
			is(t, futures[len(futures)-1].Error(), nil)
		}
		s.fsm.takeCalls()
		_, _, err := futures[7].Open()
		c.see("Calls of `FSM.Snapshot` by `SnapshotFuture.Open`", len(s.fsm.takeCalls()))
		is(t, err, nil)
		var opening sync.WaitGroup
		for _, f := range futures[:7] {
			opening.Go(func() {
				if _, _, err := f.Open(); err != nil && c.balsa { // an InmemSnapshotStore keeps only one
					t.Error(err)
				}
			})
		}
		opening.Wait()
	},
	"snapshots turned off": func(t *testing.T, c *cluster) {
		s := c.server()
		s.conf.SnapshotThreshold, s.conf.SnapshotInterval = 1<<62, time.Second
		s.start().bootstrapAlone()
		for range 70 { // beyond Balsa's default SnapshotLogBytes
			is(t, s.Apply(make([]byte, 1<<20), 0).Error(), nil)
		}
		time.Sleep(settleTime)
		c.see("FSM.Snapshot was called", slices.Contains(s.fsm.takeCalls(), "Snapshot"))
	},
	"TrailingLogs": func(t *testing.T, c *cluster) {
		a := c.server()
		a.options.Tune = withoutLogTail
		a.start().bootstrapAlone().put("a")
		is(t, a.Snapshot().Error(), nil)
		b := c.server().start()
		a.add(b)
		b.has("a")
		c.see("a new server gets a snapshot", slices.Contains(b.fsm.takeCalls(), "Restore"))
	},
	"Restore": func(t *testing.T, c *cluster) {
		a := c.bootstrap(3)
		a.put("a")
		meta, state := a.backup()
		down := c.in(raft.Follower)
		c.see("Restore on a follower", down.Restore(meta, strings.NewReader(""), 0))
		c.see("Restore of a truncated backup", a.Restore(meta, strings.NewReader("["), 0))
		time.Sleep(settleTime)
		down.stop()
		c.see("A cluster's first `Restore`, while a server is down", a.Restore(meta, state, 0))
		is(t, a.RemoveServer(down.ID, 0, 0).Error(), nil)
		time.Sleep(settleTime)
		meta, state = a.backup()
		a.fsm.takeCalls()
		c.see("Restore", a.Restore(meta, state, 0))
		c.see("Calls of the leader's FSM by `Restore`", strings.Join(a.fsm.takeCalls(), ", "))
	},
}
