package raft

import (
	"errors"
	"slices"
	"testing"
)

// fixture is one core, n1, whose peers are played by the test. It tests a rule directly, where in a cluster another
// rule would hide its absence.
type fixture struct {
	*Raft
	t    *testing.T
	slow bool    // saves do not complete
	out  Effects // the messages, reads and reports since the last call of receive
}

// setting changes what a fixture starts with.
type setting func(*Config, *LogState)

// newFixture returns a follower of (1 2 3) in term 3, without a leader. Its log has the terms 1 1 2 2, and it knows of
// no commit. Each member's incarnation is its ID.
func newFixture(t *testing.T, settings ...setting) *fixture {
	t.Helper()
	c := Config{
		ID: 1, Incarnation: 1, Epoch: 7, Configuration: withIncarnations(NewConfiguration(1, 2, 3)),
		Rand: &fixedRand{}, ElectionTicks: 10,
	}
	s := LogState{HardState: HardState{CurrentTerm: 3}, First: 1, Last: 4, Runs: []TermRun{{1, 1}, {2, 3}}}
	for _, set := range settings {
		set(&c, &s)
	}
	r, err := New(c, s)
	if err != nil {
		t.Fatal(err)
	}
	return &fixture{Raft: r, t: t}
}

func fiveVoters(c *Config, _ *LogState) {
	c.Configuration = withIncarnations(NewConfiguration(1, 2, 3, 4, 5))
}
func unrecorded(c *Config, _ *LogState)     { c.Configuration = NewConfiguration(1, 2, 3) }
func otherDirectory(c *Config, _ *LogState) { c.Incarnation = 99 }
func unsafeRejoin(c *Config, _ *LogState)   { c.UnsafeRejoin = true }
func emptyLog(_ *Config, s *LogState)       { s.Last, s.Runs = 0, nil }

// lostUpTo gives the server a lost log position.
func lostUpTo(i Index, t Term) setting {
	return func(c *Config, s *LogState) { s.Former = Former{i, t, c.Configuration} }
}

// drain carries out the effects.
func (f *fixture) drain() {
	for again := true; again; {
		e := f.Effects()
		f.out.Messages, f.out.Reads = append(f.out.Messages, e.Messages...), append(f.out.Reads, e.Reads...)
		f.out.Refused, f.out.Stranger = append(f.out.Refused, e.Refused...), max(f.out.Stranger, e.Stranger)
		if e.Save != nil && !f.slow {
			f.Persisted(e.Save.Seq)
		}
		if f.applying > f.lastApplied {
			f.Applied(f.applying)
		}
		for _, l := range e.Load {
			term, _ := f.log.term(l.From)
			f.Loaded(l, []Entry{{Term: term, Index: l.From}})
		}
		again = e.Save != nil || len(e.Load)+len(e.Apply) > 0
	}
}

func (f *fixture) receive(from NodeID, m Message) {
	f.t.Helper()
	f.out = Effects{}
	f.ok(f.Receive(from, m))
	f.drain()
}

func (f *fixture) tick(n int) {
	for range n {
		f.Tick()
		f.drain()
	}
}

// follow makes n2 the leader of the current term, and appends es.
func (f *fixture) follow(es ...Entry) {
	f.receive(2, AppendEntries{
		Term: f.Term(), LeaderID: 2, PrevLogIndex: f.log.last, PrevLogTerm: f.log.lastTerm(), Entries: es,
	})
}

func (f *fixture) campaign() {
	f.startElection(true)
	f.drain()
}

// elect makes the server the leader of the next term. All peers have responded, but none has its first entry.
func (f *fixture) elect() {
	f.campaign()
	for _, m := range f.Configuration().Members[1:] {
		f.receive(m.ID, RequestVoteReply{Term: f.Term(), VoteGranted: true})
	}
	f.ackAll(f.proposals.termFirst - 1)
}

// lead is elect, and commits the first entry.
func (f *fixture) lead() {
	f.elect()
	f.ackAll(f.log.last)
}

// ackAll makes all peers acknowledge the entries up to i.
func (f *fixture) ackAll(i Index) {
	for _, p := range slices.Clone(f.peers) {
		f.ackFrom(p.id, i)
	}
}

func (f *fixture) ackFrom(id NodeID, i Index) {
	f.receive(id, AppendEntriesReply{
		Term: f.Term(), Success: true, MatchIndex: i, PrevLogIndex: i, ReadSeq: f.reads.round,
		CommandVersion: 1, Applied: i,
	})
}

// changeTo starts a change to these voters.
func (f *fixture) changeTo(ids ...NodeID) {
	base := f.Configuration().Change
	f.ok(f.ChangeMembers(Change{ID: base + 1, Base: base, Members: voters(ids...)}))
	f.drain()
}

// snapshotAt returns a snapshot from n2, as the leader of the current term.
func (f *fixture) snapshotAt(i Index, t Term) InstallSnapshot {
	return InstallSnapshot{
		Term: f.Term(), LeaderID: 2, LastIncludedIndex: i, LastIncludedTerm: t,
		Configuration: AppendConfiguration(nil, f.Configuration().Configuration),
	}
}

func (f *fixture) ok(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// want fails the test unless the condition holds.
func (f *fixture) want(holds bool, format string, args ...any) {
	f.t.Helper()
	if !holds {
		f.t.Errorf("want "+format+"; got %v in %v", append(args, f.Status(), f.Configuration())...)
	}
}

// lastSent returns the last message of type M since the last call of receive, or the zero value.
func lastSent[M Message](f *fixture) (last M) {
	for _, e := range f.out.Messages {
		if m, ok := e.Message.(M); ok {
			last = m
		}
	}
	return last
}

// reasonOf returns why a change was rejected, or zero.
func reasonOf(err error) ChangeReason {
	var e *ChangeError
	if errors.As(err, &e) {
		return e.Reason
	}
	return 0
}

func configurationEntry(i Index, t Term, c Configuration) Entry {
	return Entry{Index: i, Term: t, Type: EntryConfiguration, Data: AppendConfiguration(nil, c)}
}
