package raft

import (
	"fmt"
	"testing"
)

// TestT15_ForwardsToADeafLeader: for 1,000 ticks a follower's messages to its leader are dropped, but not the reverse.
// The follower retransmits its commands with backoff. When the link heals, each command is appended once.
func TestT15_ForwardsToADeafLeader(t *testing.T) {
	const commands, ticks = 100, 1000
	w := &world{cluster: newCluster(3, Config{ElectionTicks: 10, HeartbeatTicks: 1})}
	w.showSends = false
	for _, s := range w.servers {
		w.start(s)
	}
	leader, follower := w.server(1), w.server(2)
	pass := func(n int) {
		for range n {
			for _, s := range w.servers {
				s.raft.Tick()
				w.settle(s)
			}
			w.deliverAll()
		}
	}
	for leader.raft.role != Leader {
		leader.raft.Tick()
		w.settle(leader)
		w.deliverAll()
	}
	w.cut[link{follower.id, leader.id}] = true
	for i := range commands {
		if err := w.propose(follower, fmt.Sprint("c", i)); err != nil {
			t.Fatal(err)
		}
		w.settle(follower)
	}
	pass(ticks)
	if sent := w.seen["forwards sent again"]; sent == 0 || sent > ticks/10+5 { // no more often than an election timeout
		t.Errorf("it has sent %d messages again in %d ticks", sent, ticks)
	}
	if follower.raft.leader != leader.id {
		t.Fatalf("n%d follows n%d", follower.id, follower.raft.leader)
	}
	clear(w.cut)
	pass(50)
	for i := range commands {
		if !w.isCommitted(fmt.Sprint("c", i)) {
			t.Fatalf("command %d is not committed", i)
		}
	}
	if f := &follower.raft.forwards; len(f.unacknowledged) > 0 || f.bytes > 0 {
		t.Errorf("it still keeps %d messages of %d bytes", len(f.unacknowledged), f.bytes)
	}
}

// TestForwardsOfNonMembers: proposals from non-members leave no state behind, and get no response.
func TestForwardsOfNonMembers(t *testing.T) {
	r := follower(t, Config{})
	for id := NodeID(4); id < 1000; id++ {
		m := ForwardProposals{Term: 1, Stream: 1, Seq: 1, Commands: [][]byte{[]byte("x")}}
		if err := r.Receive(id, m); err != nil {
			t.Fatal(err)
		}
	}
	if n := len(r.inflow.streams); n > 0 {
		t.Errorf("it remembers %d streams", n)
	}
	if e := r.Effects(); len(e.Messages) > 0 {
		t.Errorf("unexpected response: %v", e.Messages[0])
	}
}

// TestForwardsFromAnotherIncarnation: a member that rejoins with an empty disk has forgotten its stream numbers. The
// leader accepts a smaller number from the new incarnation, but no duplicates from the same one. The member's first
// stream may predate its recorded incarnation. What it sends before it is a member again is not accepted.
func TestForwardsFromAnotherIncarnation(t *testing.T) {
	for _, known := range []bool{true, false} {
		forwardsFromAnotherIncarnation(t, known)
	}
}

func forwardsFromAnotherIncarnation(t *testing.T, known bool) {
	r := follower(t, Config{})
	receive := func(from NodeID, m Message) {
		t.Helper()
		if err := r.Receive(from, m); err != nil {
			t.Fatal(err)
		}
	}
	settle := func() { // n2 acknowledges everything immediately
		for range 8 {
			if e := r.Effects(); e.Save != nil {
				r.Persisted(e.Save.Seq)
			}
			receive(2, AppendEntriesReply{Term: 1, Success: true, MatchIndex: r.log.last, PrevLogIndex: r.log.last})
		}
	}
	for r.Status().Role != PreCandidate {
		r.Tick()
	}
	receive(2, RequestVoteReply{Term: 1, VoteGranted: true, PreVote: true})
	r.Persisted(r.Effects().Save.Seq)
	receive(2, RequestVoteReply{Term: 1, VoteGranted: true})
	settle()
	forward := func(stream uint64, command string, taken bool) {
		t.Helper()
		last := r.log.last
		receive(3, ForwardProposals{Term: 1, Stream: stream, Seq: 1, Commands: [][]byte{[]byte(command)}})
		if got := r.log.last > last; got != taken {
			t.Errorf("%s of stream %d is taken: %v, want %v", command, stream, got, taken)
		}
		settle()
	}
	introduce := func() {
		r.Introduce(3, 301)
		settle()
	}
	if known {
		introduce()
	}
	forward(1000, "x", true)
	forward(7, "a copy", false)
	if !known {
		introduce()
	}
	for i, members := range []Configuration{NewConfiguration(1, 2), NewConfiguration(1, 2, 3)} {
		if err := r.ChangeMembers(Change{ID: uint64(i) + 1, Base: uint64(i), Members: members.Members}); err != nil {
			t.Fatal(err)
		}
		settle()
		if i == 0 {
			forward(2000, "of no member, which may have another folder", false)
		}
	}
	forward(7, "not known with which folder", false)
	forward(2000, "nor here, and the numbers go on", false)
	r.Introduce(3, 302)
	settle()
	forward(7, "y", true)
	forward(7, "a copy", false)
	forward(6, "a copy", false)
	forward(2000, "z", true)
}

// TestForwardsOfATruncatedIncarnation: a member was removed and re-added with another incarnation, by configurations
// that are then truncated. The leader must remember what it accepted from the first incarnation. Otherwise it would
// report that as never accepted, and the member would forward it again.
func TestForwardsOfATruncatedIncarnation(t *testing.T) {
	r := follower(t, Config{})
	receive := func(from NodeID, m Message) {
		t.Helper()
		if err := r.Receive(from, m); err != nil {
			t.Fatal(err)
		}
	}
	settle := func(to Index) (sent []Envelope) { // n2 acknowledges the entries up to index to
		for range 8 {
			e := r.Effects()
			sent = append(sent, e.Messages...)
			if e.Save != nil {
				r.Persisted(e.Save.Seq)
			}
			if m := min(to, r.log.last); m > 0 {
				receive(2, AppendEntriesReply{Term: 1, Success: true, MatchIndex: m, PrevLogIndex: m})
			}
		}
		return sent
	}
	const all = 1000
	for r.Status().Role != PreCandidate {
		r.Tick()
	}
	receive(2, RequestVoteReply{Term: 1, VoteGranted: true, PreVote: true})
	r.Persisted(r.Effects().Save.Seq)
	receive(2, RequestVoteReply{Term: 1, VoteGranted: true})
	settle(all)
	r.Introduce(3, 301)
	settle(all)
	x := ForwardProposals{Term: 1, Stream: 7, Seq: 1, Commands: [][]byte{[]byte("x")}}
	receive(3, x)
	settle(all)
	if r.commitIndex < r.log.last {
		t.Fatal("x is not committed")
	}
	if err := r.ChangeMembers(Change{ID: 1, Members: NewConfiguration(1, 2).Members}); err != nil {
		t.Fatal(err)
	}
	for !r.members.inForce().Joint() {
		settle(r.log.last)
	}
	joint := r.members.inForce().Index
	settle(joint)
	if err := r.ChangeMembers(Change{ID: 2, Base: 1, Members: NewConfiguration(1, 2, 3).Members}); err != nil {
		t.Fatal(err)
	}
	settle(joint)
	r.Introduce(3, 302)
	settle(joint)
	receive(2, AppendEntries{
		Term: 2, LeaderID: 2, PrevLogIndex: joint, PrevLogTerm: 1,
		Entries: []Entry{{Term: 2, Index: joint + 1, Type: EntryNoop}}, LeaderCommit: joint,
	})
	settle(0)
	receive(3, x)
	for _, m := range settle(0) {
		if reply, ok := m.Message.(ForwardReply); ok && reply.Seq < 1 && reply.Reason != 0 {
			t.Errorf("x is committed, but the reply says that it was never accepted: %+v", reply)
		}
	}
}

// TestForwardsWaitForAcks: a follower keeps the commands that its leader has not acknowledged, and accepts no more
// than fit in the window. Otherwise commands would fill its memory while the leader does not respond.
func TestForwardsWaitForAcks(t *testing.T) {
	r := follower(t, Config{InflightBytesMax: 100})
	received(t, r, 2, AppendEntries{Term: 1, LeaderID: 2})
	propose := func(what string, want error) {
		t.Helper()
		if _, err := r.Propose(Proposal{Data: make([]byte, 50-entryOverhead)}); err != want {
			t.Errorf("%s: %v, want %v", what, err, want)
		}
	}
	propose("the first", nil)
	propose("the second", nil)
	propose("over the limit", ErrWindowFull)
	received(t, r, 2, ForwardReply{Term: 1, Stream: r.forwards.stream, Seq: 1})
	propose("when the first is acknowledged", nil)
}

// TestStreamEndsWithItsTerm: a follower retransmits nothing to the next leader, and opens a new stream.
func TestStreamEndsWithItsTerm(t *testing.T) {
	f := newFixture(t)
	for term := Term(3); term <= 4; term++ {
		f.receive(2, AppendEntries{Term: term, LeaderID: 2})
		f.tick(3)
		f.want(lastSent[ForwardProposals](f).Term == 0, "no retransmission")
		_, err := f.Propose(Proposal{})
		f.ok(err)
		f.drain()
		m := lastSent[ForwardProposals](f)
		f.want(m.Term == term && m.Seq == 1, "a new stream in term %d, not %s", term, describe(m))
	}
}

// TestStreamsAreKeptApart: a message counts only in the latest stream of its own sender.
func TestStreamsAreKeptApart(t *testing.T) {
	f := newFixture(t, unrecorded)
	f.lead()
	forward := func(from NodeID, term Term, stream, seq uint64, appended Index) {
		t.Helper()
		last := f.log.last
		f.receive(from, ForwardProposals{Term: term, Stream: stream, Seq: seq, Commands: [][]byte{nil}})
		f.want(f.log.last == last+appended, "%d new entries", appended)
	}
	forward(2, 4, 2, 1, 1)
	forward(2, 4, 1, 2, 0)
	forward(3, 4, 2, 1, 1)
	f.Introduce(2, 2)
	f.drain()
	forward(2, 4, 2, 1, 0)
	forward(2, 5, 1, 1, 0)
	forward(2, 4, 2, 1, 0)
	f.want(len(f.out.Messages) == 0, "no rejection of a command that is in the log")
}

// TestLateResponseToAProbe: it says nothing about the messages that were sent after that probe.
func TestLateResponseToAProbe(t *testing.T) {
	f := newFixture(t)
	f.follow()
	resends := func(acknowledged uint64) bool {
		f.receive(2, ForwardReply{Term: f.Term(), Stream: f.forwards.stream, Seq: acknowledged})
		return lastSent[ForwardProposals](f).Seq != 0
	}
	for _, ticks := range []int{3, 5} { // until the first probe for each
		_, err := f.Propose(Proposal{})
		f.ok(err)
		f.tick(ticks)
		f.want(!resends(1), "no retransmission")
	}
	f.want(resends(1), "a retransmission after the response to the second probe")
}

// TestProbesBeforeALoss: their late responses repeat no retransmission, and if they were lost they delay none.
func TestProbesBeforeALoss(t *testing.T) {
	for _, late := range []int{0, probesMax - 1} {
		f := newFixture(t)
		f.follow()
		pass := func(electionTimeouts int) {
			for range electionTimeouts * f.config.ElectionTicks {
				f.follow()
				f.tick(1)
			}
		}
		resends := func() bool {
			before := f.forwards.unacknowledged[0].sentAt
			f.receive(2, ForwardReply{Term: f.Term(), Stream: f.forwards.stream})
			return f.forwards.unacknowledged[0].sentAt != before
		}
		_, err := f.Propose(Proposal{})
		f.ok(err)
		pass(probesMax)
		f.want(resends(), "a retransmission")
		for range late {
			pass(1)
			f.want(!resends(), "no retransmission for the same loss")
		}
		pass(2)
		f.want(resends(), "a retransmission after the response to a new probe")
	}
}
