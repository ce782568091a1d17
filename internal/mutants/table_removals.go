package main

// ofRemovals are what can go wrong when a host removes a group and joins it again. The simulator sees these with the
// workloads "removals" and "groups": in the others no host does that.
var ofRemovals = []mutant{
	{"vote-below-the-former-log", "raft/election.go",
		`		!r.former.isAhead(m.LastLogTerm, m.LastLogIndex) &&
		r.log.upToDate`, `		r.log.upToDate`,
		"a member that has lost its log helps to elect a leader without what is committed"},
	{"pre-vote-below-the-former-log", "raft/election.go",
		`		!r.former.isAhead(m.LastLogTerm, m.LastLogIndex) && r.mayVote() && !r.stalled() {`,
		`		r.mayVote() && !r.stalled() {`,
		"a server raises the term again and again for votes that it does not get"},
	{"former-log-forgotten", "raft/former.go",
		`return f.LastTerm > lastTerm || f.LastTerm == lastTerm && f.LastIndex > last`, `return false`,
		"a member that has lost its log begins anew, and so do its votes"},
	{"stand-below-the-former-log", "raft/members.go",
		`return !r.lacksFormer() && r.takesPart`, `return r.takesPart`,
		"a member that has lost its log is elected, and overwrites what is committed"},
	{"lost-log-unnoticed", "raft/replication.go",
		`if m.PrevLogIndex <= p.matchIndex && r.hasLostLog(p, m) {`, `if false {`,
		"a member that has lost its log is never sent it again, as long as the leader stays"},
	{"late-refusal-is-a-lost-log", "raft/lostlog.go",
		`case m.PrevLogIndex == 0 || p.doubt.round > m.ReadSeq:
		return false`, `case m.PrevLogIndex == 0:
		return false`,
		"a member is sent its whole log again because a message came late"},
	{"count-what-is-lost", "raft/replication.go",
		`if m.ReadSeq < p.since {`, `if false {`,
		"an entry counts as copied to a member that has lost it"},
	{"promises-go-with-the-log", "host/group_recover.go",
		`		state.HardState = former.HardState
`, `		state.HardState = raft.HardState{}
`,
		"a member whose host has removed the group votes a second time in its term"},
	{"joined-before-it-is-durable", "host/group_remove.go",
		`	if err := fsys.SyncDir(dir); err != nil {
		return r, errorf`, `	if err := error(nil); err != nil {
		return r, errorf`,
		"after a loss of power the next start deletes what the member has acknowledged since it came back"},
	{"members-of-the-shorter-log", "host/group_tombstone.go",
		`if r.LastIndex == now.LastIndex && r.LastTerm == now.LastTerm &&`, `if`,
		"a member that is removed twice does not vote, and a quorum elects no leader"},
	{"stuck-snapshot-comes-back", "snapshot/store.go",
		`s.removeStuck(id, stuck))`, `s.removeStuck(id, stuck[:0]))`,
		"a snapshot of a removed group stays, and the next start takes it for the new member's"},
}
