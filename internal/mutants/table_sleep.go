package main

// ofSleep are what can go wrong when groups sleep. The simulator sees these with the workloads "sleep" and "groups":
// in the others no group sleeps.
var ofSleep = []mutant{
	{"sleep-on-without-a-leader", "raft/sleep.go",
		`return heard(r.leader)`, `return true`,
		"a leader is dead, and nobody wakes"},
	{"sleep-on-without-a-majority", "raft/sleep.go",
		`return r.members.quorum.has(heard) && !slices`, `return !slices`,
		"a leader that has lost its majority does not step down"},
	{"sleep-on-when-a-member-is-back", "raft/sleep.go",
		`return p.gone && heard(p.id)`, `return false`,
		"a member that was away never catches up"},
	{"lease-outlives-sleep", "raft/sleep.go",
		`	r.voidLease() // the clock may stand still meanwhile, and nobody would say so
`, ``,
		"a stale read, after a machine was suspended"},
	{"awake-leader-trusts-old-answers", "raft/sleep.go",
		`p.heardAt = r.ticks - min(silence(p.id), NeverHeard)`, `p.heardAt = r.ticks - min(0, NeverHeard)`,
		"a leader without a majority leads for longer"},
	{"late-word-of-sleep", "raft/sleep.go",
		`r.sleep.quietSince, r.sleep.round, p.asleep = r.ticks, 0, false`, `r.sleep.quietSince = r.ticks`,
		"a leader sleeps while a follower waits for heartbeats, and is deposed"},
	{"leader-began-anew-unnoticed", "host/quiesce.go",
		`n.began >= g.quiescence.since`, `false`,
		"the leader's process restarts, and the others sleep on without a leader"},
	{"heard-is-being-heard", "host/quiesce_detector.go",
		`n.echo = max(n.echo, sent)`, `n.echo = s.ticks`,
		"a leader that nobody hears does not step down"},
	{"stopped-group-unnoticed", "host/quiesce.go",
		`		s.detector.stops++
`, ``,
		"a group stops on its leader, and the others sleep on"},
	{"stop-taken-for-a-restart", "host/quiesce_detector.go",
		`n.boot, n.stopped = b.Boot, s.ticks`, `n.boot, n.began = b.Boot, s.ticks`,
		"one group stops, and other groups depose their healthy leaders"},
	{"failed-group-unnoticed", "host/group.go",
		`	g.host.shard.stopped(g)
`, ``,
		"a leader's state machine fails, and the followers stay quiescent"},
	{"failed-host-beats", "host/quiesce_detector.go",
		` || s.host.Err() != nil { //`, ` { //`,
		"a host whose disk has failed holds its groups back"},
}
