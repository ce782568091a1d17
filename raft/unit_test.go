package raft

import (
	"errors"
	"strings"
	"testing"
)

// TestNewRejects: New rejects an invalid Config or LogState, with an error that names the problem.
func TestNewRejects(t *testing.T) {
	empty := LogState{First: 1}
	for _, test := range []struct {
		want   string
		change func(*Config)
		log    LogState
	}{
		{"Config.ID is zero", func(c *Config) { c.ID = 0 }, empty},
		{
			"no voters",
			func(c *Config) { c.Configuration.Members = []Member{{ID: 1, Suffrage: Learner, Target: Learner}} }, empty,
		},
		{
			"member 1 does not follow member 1 in ascending order",
			func(c *Config) { c.Configuration = NewConfiguration(1, 1) }, empty,
		},
		{"a member has id zero", func(c *Config) { c.Configuration = NewConfiguration(0, 1) }, empty},
		{
			"the address of member 1 is 256 bytes long",
			func(c *Config) { c.Configuration.Members[0].Address = strings.Repeat("x", AddressBytesMax+1) }, empty,
		},
		{"has a membership change in progress", func(c *Config) { c.Configuration.Members[0].Target = Learner }, empty},
		{"Config.Rand is nil", func(c *Config) { c.Rand = nil }, empty},
		{
			"ElectionTicks 3 is less than two heartbeats of 2",
			func(c *Config) { c.ElectionTicks, c.HeartbeatTicks = 3, 2 }, empty,
		},
		{"two heartbeats of -1", func(c *Config) { c.HeartbeatTicks = -1 }, empty},
		{
			"Lease 5 must be less than Config.Promise 5",
			func(c *Config) { c.Promise, c.Promised, c.Lease = 5, 5, 5 }, empty,
		},
		{
			"Promised 4 is less than Config.Promise 5",
			func(c *Config) { c.Promise, c.Promised, c.Lease = 5, 4, 3 }, empty,
		},
		{"cannot span entries 0..0", nil, LogState{}},
		{"cannot span entries 3..1", nil, LogState{First: 3, Last: 1}},
		{"first index 2 cannot have base term 0", nil, LogState{First: 2, Last: 1, Applied: 1}},
		{"first index 1 cannot have base term 1", nil, LogState{First: 1, BaseTerm: 1}},
		{"applied 1, the log spans entries 3..2", nil, LogState{First: 3, Last: 2, BaseTerm: 1, Applied: 1}},
		{"applied 9, the log spans entries 3..2", nil, LogState{First: 3, Last: 2, BaseTerm: 1, Applied: 9}},
		{"entry 2 is committed, the log spans entries 1..1", nil,
			LogState{HardState: HardState{CurrentTerm: 1}, First: 1, Last: 1, Committed: 2, Runs: []TermRun{{1, 1}}}},
		{"run of term 1 cannot start at entry 3", nil,
			LogState{HardState: HardState{CurrentTerm: 2}, First: 3, Last: 3, BaseTerm: 2, Runs: []TermRun{{1, 3}},
				Applied: 2}},
		{"ends in term 2, the stored current term is 1", nil,
			LogState{HardState: HardState{CurrentTerm: 1}, First: 3, Last: 2, BaseTerm: 2, Applied: 2}},
		{"entries 1..2 has 0 runs", nil, LogState{First: 1, Last: 2}},
		{"entries 1..0 has 1 runs", nil, LogState{First: 1, Runs: []TermRun{{1, 1}}}},
		{"run of term 1 cannot start at entry 2", nil, LogState{First: 1, Last: 2, Runs: []TermRun{{1, 2}}}},
		{"run of term 0 cannot start at entry 1", nil, LogState{First: 1, Last: 2, Runs: []TermRun{{0, 1}}}},
		{"run of term 2 cannot start at entry 1", nil, LogState{First: 1, Last: 2, Runs: []TermRun{{1, 1}, {2, 1}}}},
		{"run of term 2 cannot start at entry 3", nil, LogState{First: 1, Last: 2, Runs: []TermRun{{1, 1}, {2, 3}}}},
		{"run of term 1 cannot start at entry 2", nil, LogState{First: 1, Last: 2, Runs: []TermRun{{1, 1}, {1, 2}}}},
		{"cannot have a configuration at 1 after one at 1", nil,
			LogState{
				HardState: HardState{CurrentTerm: 1}, First: 1, Last: 2, Runs: []TermRun{{1, 1}},
				Configurations: []ConfigurationAt{{Index: 1}, {Index: 1}},
			}},
		{"cannot have a configuration at 3 after one at 0", nil,
			LogState{
				HardState: HardState{CurrentTerm: 1}, First: 1, Last: 2, Runs: []TermRun{{1, 1}},
				Configurations: []ConfigurationAt{{Index: 3}},
			}},
		{"ends in term 2, the stored current term is 1", nil,
			LogState{HardState: HardState{CurrentTerm: 1}, First: 1, Last: 2, Runs: []TermRun{{1, 1}, {2, 2}}}},
	} {
		c := Config{ID: 1, Configuration: NewConfiguration(1, 2, 3), Rand: &fixedRand{}}
		if test.change != nil {
			test.change(&c)
		}
		if _, err := New(c, test.log); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("New says %v, want %q", err, test.want)
		}
	}
}

// TestHostMistakes: a host that violates the contract causes a panic.
func TestHostMistakes(t *testing.T) {
	for _, test := range []struct {
		want string
		do   func(*cluster, *server)
	}{
		{"the clock is monotonic: 7 <= 6", func(_ *cluster, s *server) { s.raft.Clock(7); s.raft.Clock(6) }},
		{"save 99 <= last issued save", func(_ *cluster, s *server) { s.raft.Persisted(99) }},
		{"applied index 1 > lastApplied", func(_ *cluster, s *server) { s.raft.Applied(1) }},
		{"applied index 9 <= last index issued", func(_ *cluster, s *server) { s.raft.Applied(9) }},
		{"2 <= last requested index 1", func(_ *cluster, s *server) { s.raft.Loaded(Load{From: 1, To: 1}, s.log) }},
		{"loaded entry 2 is contiguous from index 1",
			func(_ *cluster, s *server) { s.raft.Loaded(Load{From: 1, To: 9}, s.log[1:]) }},
	} {
		c := newCluster(1, Config{ElectionTicks: 10})
		s := c.server(1)
		c.start(s)
		s.raft.Tick()
		c.settle(s)
		if err := c.propose(s, "x"); err != nil {
			t.Fatal(err)
		}
		c.settle(s)
		func() {
			defer func() {
				if v := recover(); v == nil || !strings.Contains(v.(string), test.want) {
					t.Errorf("it says %v, want %q", v, test.want)
				}
			}()
			test.do(c, s)
		}()
	}
}

// TestE24NonVoterDoesNotStand: a server outside the configuration sends nothing, and never campaigns.
func TestE24NonVoterDoesNotStand(t *testing.T) {
	c := newCluster(3, Config{ElectionTicks: 10})
	c.config.Configuration = NewConfiguration(1, 2)
	s := c.server(3)
	c.start(s)
	for range 100 {
		s.raft.Tick()
		c.settle(s)
	}
	if s.raft.role != Follower || len(c.network) != 0 {
		t.Errorf("it is a %v and sends %d messages", s.raft.role, len(c.network))
	}
}

// TestCommittedAtStart: at startup a server applies the entries that are known to be committed, without a leader, and
// no others.
func TestCommittedAtStart(t *testing.T) {
	s := LogState{
		HardState: HardState{CurrentTerm: 3}, First: 3, Last: 9, BaseTerm: 1, Applied: 4, Committed: 7,
		Runs: []TermRun{{1, 3}, {2, 6}},
	}
	r, err := New(Config{ID: 1, Configuration: NewConfiguration(1, 2, 3), Rand: &fixedRand{}}, s)
	if err != nil {
		t.Fatal(err)
	}
	e := r.Effects()
	if len(e.Load) != 1 || e.Load[0].For != 0 || e.Load[0].From != 5 || e.Load[0].To != 7 {
		t.Errorf("it starts by loading %+v", e.Load)
	}
	if s := r.Status(); s.CommitIndex != 7 || s.AppliedIndex != 4 {
		t.Errorf("it starts as %v", s)
	}
}

// TestLoadedTwice: entries that are passed to Loaded twice are applied once.
func TestLoadedTwice(t *testing.T) {
	c := newCluster(1, Config{ElectionTicks: 10, ApplyBytesMax: 1})
	s := c.server(1)
	s.disk = disk{hardState: HardState{CurrentTerm: 1}}
	for i := Index(1); i <= 2; i++ {
		s.disk.log = append(s.disk.log, Entry{Term: 1, Index: i})
	}
	s.manualLoad = true
	c.start(s)
	s.raft.Tick()
	c.settle(s)
	l := s.loads[0]
	s.raft.Loaded(l.Load, s.log[:1])
	s.raft.Loaded(l.Load, s.log[:1])
	c.settle(s)
	if s.applied != 1 {
		t.Errorf("applied %d", s.applied)
	}
}

// TestQueuesAreBounded: peers cannot make a server's queues grow without bound.
func TestQueuesAreBounded(t *testing.T) {
	c := newCluster(3, Config{ElectionTicks: 10})
	for _, s := range c.servers {
		c.start(s)
	}
	s := c.server(1)
	s.manualPersist = true
	for range 2 * withheldMax {
		c.receive(&packet{from: 2, Envelope: Envelope{To: 1, Message: RequestVote{Term: 1, CandidateID: 2}}})
	}
	if n := len(s.raft.disk.withheld); n != withheldMax {
		t.Errorf("%d responses wait for the disk", n)
	}
	c.persist(s, 1)
	c.settle(s)
	if n := len(c.network); n != withheldMax || len(s.raft.disk.withheld) != 0 {
		t.Errorf("%d responses are sent after the save, and %d stay withheld", n, len(s.raft.disk.withheld))
	}

	l := c.server(2)
	for l.raft.role == Follower {
		l.raft.Tick()
	}
	for _, m := range []RequestVoteReply{{Term: 1, VoteGranted: true, PreVote: true}, {Term: 1, VoteGranted: true}} {
		c.receive(&packet{from: 3, Envelope: Envelope{To: 2, Message: m}})
	}
	for i := range 2 * readsQueuedMax {
		if err := l.raft.Receive(3, ReadIndex{Term: 1, Seq: uint64(i)}); err != nil {
			t.Fatal(err)
		}
	}
	if n := len(l.raft.reads.early); n != readsQueuedMax {
		t.Errorf("%d reads wait", n)
	}
	// The leader's own reads arrive one at a time, and no other server would retry them.
	if err := l.raft.ReadIndex(1); err != nil || len(l.raft.reads.early) != readsQueuedMax+1 {
		t.Errorf("its own read: %v; %d wait", err, len(l.raft.reads.early))
	}
}

// TestStrings: every value has a printed form.
func TestStrings(t *testing.T) {
	for _, test := range []struct{ got, want string }{
		{Event{Kind: 99}.String(), "Event(99)"},
		{RefuseReason(9).String(), "RefuseReason(9)"},
		{Candidate.String(), "candidate"},
	} {
		if test.got != test.want {
			t.Errorf("%q, want %q", test.got, test.want)
		}
	}
}

// TestRejectionInNoTerm: a server with an empty disk has term zero, but may reject a pre-vote. No other message may
// have term zero.
func TestRejectionInNoTerm(t *testing.T) {
	r := follower(t, Config{})
	for _, test := range []struct {
		m    RequestVoteReply
		good bool
	}{
		{RequestVoteReply{PreVote: true}, true},
		{RequestVoteReply{PreVote: true, VoteGranted: true}, false},
		{RequestVoteReply{}, false},
	} {
		if err := r.Receive(2, test.m); (err == nil) != test.good {
			t.Errorf("%+v: %v", test.m, err)
		}
	}
}

// TestNewServerReportsNoRemovals: a joining server has the first entries, but no configuration yet. So it reports no
// other server as removed.
func TestNewServerReportsNoRemovals(t *testing.T) {
	r, err := New(Config{ID: 1, Rand: &fixedRand{}}, LogState{First: 1})
	if err != nil {
		t.Fatal(err)
	}
	m := AppendEntries{Term: 1, LeaderID: 2, LeaderCommit: 1, Entries: []Entry{{Term: 1, Index: 1}}}
	if err := r.Receive(2, m); err != nil {
		t.Fatal(err)
	}
	r.Persisted(r.Effects().Save.Seq)
	r.Effects()
	if err := r.Receive(3, RequestVote{Term: 1, CandidateID: 3, PreVote: true}); err != nil {
		t.Fatal(err)
	}
	for _, m := range r.Effects().Messages {
		if reply, ok := m.Message.(RequestVoteReply); ok && reply.Stranger != 0 {
			t.Errorf("it knows no member, but reports n3 as removed: %+v", reply)
		}
	}
}

// TestStaleRemovalReport: a server that was removed and re-added ignores a late report of its removal.
func TestStaleRemovalReport(t *testing.T) {
	for since, want := range map[Index]NodeID{1: 0, 2: 0, 3: 3} {
		r := follower(t, Config{})
		entries := []Entry{{Term: 1, Index: 1}, {Term: 2, Index: 2}}
		m := AppendEntries{Term: 2, LeaderID: 2, LeaderCommit: 2, Entries: entries}
		if err := r.Receive(2, m); err != nil {
			t.Fatal(err)
		}
		r.Persisted(r.Effects().Save.Seq)
		r.Effects()
		if err := r.Receive(3, RequestVoteReply{Term: 1, PreVote: true, Stranger: since}); err != nil {
			t.Fatal(err)
		}
		if got := r.Effects().Stranger; got != want {
			t.Errorf("entries up to 2 are committed, and it was no member by entry %d: n%d is believed, want n%d",
				since, got, want)
		}
	}
}

// received delivers a message, and returns what the server sends in response. Saves complete immediately.
func received(t *testing.T, r *Raft, from NodeID, m Message) (sent []Envelope) {
	t.Helper()
	if err := r.Receive(from, m); err != nil {
		t.Fatal(err)
	}
	for {
		e := r.Effects()
		sent = append(sent, e.Messages...)
		if e.Save == nil {
			return sent
		}
		r.Persisted(e.Save.Seq)
	}
}

// TestRemovedServerIsNotified: a removed server is notified if its log cannot have a configuration that re-added it.
// That is so if the log is a prefix of the committed log, or ends in an earlier term, however long it is.
func TestRemovedServerIsNotified(t *testing.T) {
	for _, test := range []struct {
		lastTerm Term
		last     Index
		want     bool
	}{
		{2, 1, true},
		{1, 1, true},
		{1, 9, true},
		{2, 2, true},
		{3, 2, false},
		{2, 9, false},
	} {
		r := follower(t, Config{})
		received(t, r, 2, AppendEntries{Term: 2, LeaderID: 2, LeaderCommit: 2, Entries: []Entry{
			{Term: 2, Index: 1},
			{Term: 2, Index: 2, Type: EntryConfiguration, Data: AppendConfiguration(nil, NewConfiguration(1, 2))},
		}})
		ask := RequestVote{Term: 4, CandidateID: 3, LastLogTerm: test.lastTerm, LastLogIndex: test.last, PreVote: true}
		for _, m := range received(t, r, 3, ask) {
			if reply, ok := m.Message.(RequestVoteReply); ok && m.To == 3 && reply.Stranger != 0 {
				if !test.want {
					t.Errorf("a log that ends at %d:t%d is reported as removed", test.last, test.lastTerm)
				}
				test.want = false
			}
		}
		if test.want {
			t.Errorf("a log that ends at %d:t%d is not reported as removed", test.last, test.lastTerm)
		}
	}
}

// TestNoRemovalReportWithoutALeader: a voter without a leader reports no removal: it may have missed the candidate's
// addition.
func TestNoRemovalReportWithoutALeader(t *testing.T) {
	r := follower(t, Config{})
	received(t, r, 2, AppendEntries{Term: 2, LeaderID: 2, LeaderCommit: 2, Entries: []Entry{
		{Term: 2, Index: 1},
		{Term: 2, Index: 2, Type: EntryConfiguration, Data: AppendConfiguration(nil, NewConfiguration(1, 2))},
	}})
	r.Unreachable(2)
	sent := received(t, r, 3, RequestVote{Term: 3, CandidateID: 3, LastLogTerm: 2, LastLogIndex: 1, PreVote: true})
	if len(sent) != 1 || sent[0].Message.(RequestVoteReply).Stranger != 0 {
		t.Errorf("it sends %+v", sent)
	}
}

// TestRemovedWhileCatchingUp: a server whose log does not list it yet requests pre-votes. It accepts its removal only
// if a quorum reports it, and no leader has contacted it since.
func TestRemovedWhileCatchingUp(t *testing.T) {
	for _, led := range []bool{false, true} {
		r, err := New(Config{ID: 4, Rand: &fixedRand{}}, LogState{First: 1})
		if err != nil {
			t.Fatal(err)
		}
		received(t, r, 1, AppendEntries{Term: 1, LeaderID: 1, LeaderCommit: 1, Entries: []Entry{
			{Term: 1, Index: 1, Type: EntryConfiguration, Data: AppendConfiguration(nil, NewConfiguration(1, 2, 3))},
		}})
		for range 2 * r.ElectionTicks() {
			r.Tick()
		}
		if asked := len(r.Effects().Messages); asked < 3 {
			t.Fatalf("it sends %d requests to three voters", asked)
		}
		believes := func(from NodeID) bool {
			if err := r.Receive(from, RequestVoteReply{Term: 1, PreVote: true, Stranger: 7}); err != nil {
				t.Fatal(err)
			}
			return r.Effects().Stranger != 0
		}
		if first, again := believes(2), believes(2); first || again {
			t.Error("it believes one of three voters")
		}
		if led {
			received(t, r, 1, AppendEntries{Term: 1, LeaderID: 1, PrevLogIndex: 1, PrevLogTerm: 1})
		}
		if got := believes(3); got == led {
			t.Errorf("contacted by the leader: %v; believes two of three voters: %v", led, got)
		}
	}
}

// TestAdditionThatIsNeverCommitted: a removed server has the entry that would add it again, and that entry is lost.
func TestAdditionThatIsNeverCommitted(t *testing.T) {
	r, err := New(Config{ID: 4, Rand: &fixedRand{}}, LogState{First: 1})
	if err != nil {
		t.Fatal(err)
	}
	with := NewConfiguration(1, 2, 3)
	with.Members = append(with.Members, Member{ID: 4, Suffrage: Learner, Target: Learner})
	received(t, r, 1, AppendEntries{Term: 1, LeaderID: 1, LeaderCommit: 1, Entries: []Entry{
		{Term: 1, Index: 1, Type: EntryConfiguration, Data: AppendConfiguration(nil, NewConfiguration(1, 2, 3))},
		{Term: 1, Index: 2, Type: EntryConfiguration, Data: AppendConfiguration(nil, with)},
	}})
	believes := func(from NodeID) bool {
		if err := r.Receive(from, RequestVoteReply{Term: 1, PreVote: true, Stranger: 1}); err != nil {
			t.Fatal(err)
		}
		return r.Effects().Stranger != 0
	}
	if believes(2) || believes(3) {
		t.Error("it believes late responses while it hears the leader")
	}
	for range 2 * r.ElectionTicks() {
		r.Tick()
	}
	if first, second := believes(2), believes(3); first || !second {
		t.Errorf("it believes one of three voters: %v; two: %v", first, second)
	}
}

// TestBadSnapshotsAndVotes: invalid snapshots and vote responses are rejected, and change nothing. A snapshot at index
// 0, or with a later term than its leader's, would otherwise replace the log. A response that grants a vote, but also
// reports that the candidate has missed the bootstrap, must not count as a vote.
func TestBadSnapshotsAndVotes(t *testing.T) {
	members := AppendConfiguration(nil, NewConfiguration(1, 2, 3))
	good := InstallSnapshot{Term: 2, LeaderID: 2, LastIncludedIndex: 5, LastIncludedTerm: 1, Configuration: members}
	snapshot := func(change func(*InstallSnapshot)) Message {
		m := good
		change(&m)
		return m
	}
	far := Index(indexGapMax + 1)
	for _, test := range []struct {
		want string
		m    Message
	}{
		{"leader 3 is not its sender", snapshot(func(m *InstallSnapshot) { m.LeaderID = 3 })},
		{"end at entry 0 of term 1", snapshot(func(m *InstallSnapshot) { m.LastIncludedIndex = 0 })},
		{"end at entry 5 of term 0", snapshot(func(m *InstallSnapshot) { m.LastIncludedTerm = 0 })},
		{"sent in term 2 cannot end at entry 5 of term 3",
			snapshot(func(m *InstallSnapshot) { m.LastIncludedTerm = 3 })},
		{"a configuration of 0 bytes", snapshot(func(m *InstallSnapshot) { m.Configuration = nil })},
		{"has fields of a rejection", RequestVoteReply{Term: 2, VoteGranted: true, Founded: true}},
		{"has fields of a rejection", RequestVoteReply{Term: 2, VoteGranted: true, Stranger: 1}},
		{"has fields of a rejection",
			RequestVoteReply{Term: 2, VoteGranted: true, Leader: Vouch{ID: 3, Incarnation: 1, Index: 1}}},
		{"no leader can have reached", RequestVoteReply{Term: 2, Stranger: far}},
		{"no leader can have reached", RequestVoteReply{Term: 2, Leader: Vouch{ID: 3, Incarnation: 1, Index: far}}},
		{"has a zero ID", RequestVoteReply{Term: 2, Leader: Vouch{Incarnation: 1, Index: 1}}},
		{"has a zero ID", RequestVoteReply{Term: 2, Leader: Vouch{ID: 3, Index: 1}}},
		{"has a zero ID", RequestVoteReply{Term: 2, Leader: Vouch{ID: 3, Incarnation: 1}}},
	} {
		r := follower(t, Config{})
		before := r.Status().String()
		var bad *BadMessageError
		if err := r.Receive(2, test.m); !errors.As(err, &bad) || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%+v: %v, want %q", test.m, err, test.want)
		}
		if after := r.Status().String(); after != before {
			t.Errorf("%+v: %s was %s", test.m, after, before)
		}
	}
	if err := follower(t, Config{}).Receive(2, good); err != nil {
		t.Errorf("a good one: %v", err)
	}
}

// TestTwoLeadersBySnapshot: like entries, a snapshot can prove that a second server leads the term. It is not
// installed, and the server stops.
func TestTwoLeadersBySnapshot(t *testing.T) {
	r := follower(t, Config{})
	received(t, r, 2, AppendEntries{Term: 1, LeaderID: 2})
	err := r.Receive(3, InstallSnapshot{
		Term: 1, LeaderID: 3, LastIncludedIndex: 5, LastIncludedTerm: 1,
		Configuration: AppendConfiguration(nil, NewConfiguration(1, 2, 3)),
	})
	var broken *SafetyError
	if !errors.As(err, &broken) {
		t.Errorf("it says %v", err)
	}
	if e := r.Effects(); e.Restore != nil || e.Save != nil {
		t.Errorf("it goes on: %+v", e)
	}
}
