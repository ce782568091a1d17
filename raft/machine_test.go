package raft

import (
	"strings"
	"testing"
)

// TestLastStateStays: a leader without state removes n2 only once n3 is known to have the state and the log.
func TestLastStateStays(t *testing.T) {
	for name, test := range map[string]struct {
		change func(n3 *peer)
		drops  bool
	}{
		"ready":         {func(*peer) {}, false},
		"silent":        {func(p *peer) { p.heard = false }, true},
		"behind":        {func(p *peer) { p.matchIndex-- }, true},
		"without state": {func(p *peer) { p.machine.lacksState = true }, true},
	} {
		f := newFixture(t)
		f.lead()
		f.ReportMachine(MachineReport{LacksState: true})
		f.changeTo(1, 3)
		f.peer(3).matchIndex = f.log.last
		test.change(f.peer(3))
		f.want(f.dropsLastState(f.Configuration().Configuration) == test.drops, "%v if n3 is %s", test.drops, name)
	}
}

// TestStateHolder: the peer responds, has its state, and has applied enough.
func TestStateHolder(t *testing.T) {
	f := newFixture(t)
	f.lead()
	f.want(f.StateHolder(5) == 2 && f.StateHolder(6) == 0, "a holder up to entry 5")
	f.Unreachable(2)
	f.receive(3, AppendEntriesReply{Term: 4, Success: true, CommandVersion: 1, Applied: 5, LacksState: true})
	f.want(f.StateHolder(5) == 0, "no holder")
}

// TestUnreachedLearner: its version is suspected only once it has acknowledged an entry.
func TestUnreachedLearner(t *testing.T) {
	f := newFixture(t)
	f.lead()
	f.machine.versionInUse = 3
	for match, want := range []string{"connect to its peer address)", "command version 3"} {
		got := f.versionProblem(Member{ID: 4, Incarnation: 1}, &peer{matchIndex: Index(match)})
		f.want(strings.Contains(got, want), "%q in %q", want, got)
	}
}
