package raft

import "testing"

func allHeard(NodeID) uint64 { return 0 }

// TestBusyLeaderStaysAwake: without ticks, nothing would retry the pending work.
func TestBusyLeaderStaysAwake(t *testing.T) {
	propose := func(f *fixture) { _, err := f.Propose(Proposal{}); f.ok(err); f.drain() }
	for name, prepare := range map[string]func(*fixture){
		"nothing":           func(*fixture) {},
		"a read":            func(f *fixture) { f.ok(f.ReadIndex(1)) },
		"a transfer":        func(f *fixture) { f.ok(f.TransferLeadership(2)) },
		"a promotion":       func(f *fixture) { f.changeTo(1, 2, 3, 4); f.ackAll(6) },
		"a commit":          propose,
		"a save":            func(f *fixture) { f.slow = true; f.Compact(5) },
		"a lagging peer":    func(f *fixture) { propose(f); f.ackFrom(3, 6) },
		"a connection":      func(f *fixture) { f.Unreachable(2) },
		"a preferred voter": func(f *fixture) { f.Configuration().Members[1].Priority = 1 },
	} {
		f := newFixture(t)
		f.lead()
		prepare(f)
		f.drain()
		f.MaySleep(0, allHeard)
		f.want((f.quiescence.round != 0) == (name == "nothing"), "quiescence to wait for %s", name)
	}
}

// TestBusyFollowerStaysAwake: it declines its leader's offer to quiesce.
func TestBusyFollowerStaysAwake(t *testing.T) {
	for name, prepare := range map[string]func(*fixture){
		"nothing":    func(*fixture) {},
		"its host":   (*fixture).Tick,
		"a read":     func(f *fixture) { f.ok(f.ReadIndex(1)) },
		"a proposal": func(f *fixture) { _, err := f.Propose(Proposal{}); f.ok(err) },
		"a save":     func(f *fixture) { f.slow = true; f.Compact(4) },
		"an offer that covers its log": func(f *fixture) {
			f.follow(Entry{Index: 5, Term: 3})
			f.receive(2, AppendEntries{Term: 3, LeaderID: 2, PrevLogIndex: 5, PrevLogTerm: 3, LeaderCommit: 5})
		},
	} {
		f := newFixture(t, func(_ *Config, s *LogState) { s.Applied = 4 })
		f.follow()
		f.MaySleep(0, allHeard)
		prepare(f)
		f.drain()
		f.receive(2, AppendEntries{Term: 3, LeaderID: 2, PrevLogIndex: 4, PrevLogTerm: 2, LeaderCommit: 4, Sleep: true})
		f.want(f.Asleep() == (name == "nothing"), "quiescence to wait for %s", name)
	}
}

// TestQuiescedLeaderWakes: it drops only repeated reports of quiescence, and every request wakes it.
func TestQuiescedLeaderWakes(t *testing.T) {
	f := newFixture(t)
	f.lead()
	for name, request := range map[string]func(){
		"Propose":            func() { _, _ = f.Propose(Proposal{}) },
		"ReadIndex":          func() { _ = f.ReadIndex(1) },
		"ChangeMembers":      func() { _ = f.ChangeMembers(Change{}) },
		"Replace":            func() { _ = f.Replace(1, 0, true) },
		"TransferLeadership": func() { _ = f.TransferLeadership(1) },
		"Unreachable":        func() { f.Unreachable(2) },
	} {
		f.quiesce()
		request()
		f.want(!f.Asleep(), "%s to wake it", name)
	}
	f.quiesce()
	f.want(f.SleepsThrough(AppendEntriesReply{Term: 4, Asleep: true}), "a duplicate to be dropped")
	f.want(!f.SleepsThrough(AppendEntriesReply{Term: 5, Asleep: true}), "a later term to be delivered")
	f.want(!f.SleepsThrough(AppendEntriesReply{Term: 4}), "another response to be delivered")
}

// TestQuiescedFollowerCachesNothing: a host has thousands of such groups.
func TestQuiescedFollowerCachesNothing(t *testing.T) {
	f := newFixture(t, func(_ *Config, s *LogState) { s.Applied = 4 })
	f.follow(Entry{Index: 5, Term: 3})
	heartbeat := AppendEntries{Term: 3, LeaderID: 2, PrevLogIndex: 5, PrevLogTerm: 3, LeaderCommit: 5}
	f.receive(2, heartbeat)
	f.drain()
	if f.lastApplied < 5 {
		f.Applied(5)
	}
	f.drain()
	f.want(f.log.cache.bytes > 0, "a cached entry while it is awake")
	f.MaySleep(0, allHeard)
	heartbeat.Sleep = true
	f.receive(2, heartbeat)
	f.drain()
	f.want(f.Asleep() && f.log.cache.bytes == 0, "quiescence with an empty cache")
}
