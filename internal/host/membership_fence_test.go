package host

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// messagesFromN2 has a message for each route by which a peer reaches a group.
var messagesFromN2 = []raft.Message{
	raft.RequestVote{Term: 1, CandidateID: 2},
	raft.RequestVoteReply{Term: 1, VoteGranted: true},
	raft.AppendEntriesReply{Term: 1, Success: true},
	raft.TimeoutNow{Term: 1},
	raft.InstallSnapshotReply{Term: 1},
	raft.InstallSnapshotReply{Term: 1, LastIncludedIndex: 1<<63 + 1}, // fetches entries
	raft.Repair{},
	raft.Digests{Group: testGroup},
	raft.ForwardProposals{},
	raft.ForwardChange{},
	raft.ReadIndex{},
	raft.AppendEntries{LeaderID: 2},
	raft.InstallSnapshot{LeaderID: 2},
}

// queuesFromN2 reports whether a message from n2 reaches any part of the member.
func (m *member) queuesFromN2(message raft.Message) bool {
	m.work()
	m.receive(2, message)
	for p := range PartCount {
		if !m.host.Idle(p) {
			return true
		}
	}
	return false
}

// TestConfirmedLeaderMayOnlyReplicate: its votes and acknowledgements would count for the incarnation that it replaces.
func TestConfirmedLeaderMayOnlyReplicate(t *testing.T) {
	m := newCluster(t, 3).startAll().elect(1)
	m.receive(3, raft.RequestVoteReply{Term: m.term(), Leader: raft.Vouch{ID: 2, Incarnation: 22, Index: 9}})
	for _, message := range append(slices.Clone(messagesFromN2), raft.Digests{Group: testGroup}) {
		_, entries := message.(raft.AppendEntries)
		_, chunk := message.(raft.InstallSnapshot)
		expect(t, fmt.Sprintf("accepts %T", message), m.queuesFromN2(message), entries || chunk)
	}
}

// TestReplacedHostIsFenced: the group of all hosts has a new directory for n2. A group that knows the old one exchanges
// no messages with it.
func TestReplacedHostIsFenced(t *testing.T) {
	for name, listed := range map[string]raft.Member{
		"replaced":    {ID: 2, Suffrage: raft.Voter, Target: raft.Voter, Incarnation: 22},
		"added again": {ID: 2, Suffrage: raft.Learner, Target: raft.Learner},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 3).startAll()
			m, hosts := c.elect(1), c.raft
			expect(t, "admits an unlisted directory", m.host.Admit(2, 22) == nil, false)
			hosts.Configuration.Members = slices.Clone(hosts.Configuration.Members)
			hosts.Configuration.Members[1] = listed
			if _, err := m.host.Join(math.MaxUint64, hosts, &recorder{}); err != nil {
				t.Fatal(err)
			}
			expect(t, "admits the listed directory", m.host.Admit(2, 22) == nil, true)
			for _, message := range messagesFromN2 {
				expect(t, fmt.Sprintf("accepts %T", message), m.queuesFromN2(message), false)
			}
			m.propose("a")
			m.work()
			expect(t, "replicates to n2", len(take[raft.AppendEntries](c, 2)) > 0, false)
			expect(t, "replicates to n3", len(take[raft.AppendEntries](c, 3)) > 0, true)
		})
	}
}

// TestReplacementDoesNotVoteAsInitialMember: the initial configuration has no incarnations, so only the marker keeps a
// new directory from repeating the votes of the lost one.
func TestReplacementDoesNotVoteAsInitialMember(t *testing.T) {
	for _, replacing := range []bool{false, true} {
		r := newRecoveryRun(t, memoryMachines)
		r.raft.Configuration = raft.NewConfiguration(1, 2, 3)
		h, err := Open(r.victim.config())
		r.must(err)
		r.must(h.SetReplacing(replacing))
		r.powerCycle()
		expect(t, fmt.Sprintf("replacing: %v: votes", replacing), r.grantsVote(1, 0, 0), !replacing)
	}
}

// TestReplaceWaitsForSilenceAndCommit: Replace succeeds only once the old directory is silent, and a quorum has the
// new configuration.
func TestReplaceWaitsForSilenceAndCommit(t *testing.T) {
	r := newRecoveryRun(t, memoryMachines).bootstrap()
	replaces := func() bool {
		call := r.leader.group.Replace(2, 22)
		r.advance(3)
		return isClosed(call.Done()) && call.Err() == nil
	}
	expect(t, "replaces a running member", replaces(), false)
	r.partitioned = r.lagging
	r.advance(4 * r.raft.ElectionTicks)
	r.victim.stalled[PartWriter] = true
	expect(t, "replaces without a quorum", replaces(), false)
	r.victim.stalled[PartWriter] = false
	expect(t, "replaces with a quorum", replaces(), true)
}

// TestUnsafeRejoinNeedsLostQuorum: a wiped member is admitted only with the option, and only while there is no leader.
func TestUnsafeRejoinNeedsLostQuorum(t *testing.T) {
	for _, enabled := range []bool{false, true} {
		r := newRecoveryRun(t, memoryMachines)
		r.raft.UnsafeRejoin = enabled
		m, timeout := r.bootstrap().victim, r.raft.ElectionTicks
		m.tickIsolated(2 * timeout)
		expect(t, "admits during an election", m.host.Admit(2, 22) == nil, false)
		m.tickIsolated(4 * timeout)
		expect(t, "admits without a quorum", m.host.Admit(2, 22) == nil, enabled)
		r.advance(2 * timeout)
		expect(t, "admits with a leader", m.host.Admit(2, 22) == nil, false)
	}
}

// TestRejectedMemberDoesNotVoteAsInitialMember: with AutoReplace, a wiped member keeps running once a peer has rejected
// it.
func TestRejectedMemberDoesNotVoteAsInitialMember(t *testing.T) {
	r := newRecoveryRun(t, memoryMachines)
	r.raft.Configuration = raft.NewConfiguration(1, 2, 3)
	m, config := r.victim, r.victim.config()
	config.AutoReplace = true
	h, err := Open(config)
	r.must(err)
	m.host = h
	m.group = m.joinGroup(testGroup).group
	h.Connect(testTransport{m})
	h.Rejected(1, wire.WrongIncarnation, "")
	m.work()
	expect(t, "replacing", h.Replacing(), true)
	expect(t, "votes", r.grantsVote(1, 0, 0), false)
}

// TestOutdatedHostListReplacesNobody: without a leader, the group of all hosts may list an older directory than another
// group knows.
func TestOutdatedHostListReplacesNobody(t *testing.T) {
	r := newRecoveryRun(t, memoryMachines).bootstrap()
	m, hosts := r.leader, r.raft
	hosts.Configuration.Members = slices.Clone(hosts.Configuration.Members)
	hosts.Configuration.Members[1].Incarnation = 22
	_, err := m.host.Join(math.MaxUint64, hosts, &recorder{})
	r.must(err)
	r.must(m.host.Admit(2, 22))
	r.partitioned = r.lagging
	r.advance(2 * r.raft.ElectionTicks)
	expect(t, "replaced without a leader", m.group.Configuration().Members[1].Incarnation == 22, false)
	_, err = r.victim.host.Join(math.MaxUint64, hosts, &recorder{})
	r.must(err)
	r.lagging.kill()
	r.pass(6 * r.raft.ElectionTicks)
	expect(t, "replaced with a leader", m.group.Configuration().Members[1].Incarnation == 22, true)
}

// TestMemberBeingRemovedRejectsWipedPeer: it counts votes until it knows that its removal is committed.
func TestMemberBeingRemovedRejectsWipedPeer(t *testing.T) {
	r := newRecoveryRun(t, memoryMachines).bootstrap()
	m, last := r.victim, r.victim.group.Status().LastIndex
	others := raft.AppendConfiguration(nil, raft.Configuration{Members: r.raft.Configuration.Members[:2]})
	m.receive(1, raft.AppendEntries{
		Term: 1, LeaderID: 1, PrevLogIndex: last, PrevLogTerm: 1,
		Entries: []raft.Entry{{Term: 1, Index: last + 1, Type: raft.EntryConfiguration, Data: others}},
	})
	m.work()
	expect(t, "members", len(m.group.Configuration().Members), 2)
	expect(t, "admits another directory of n2", m.host.Admit(2, 22) == nil, false)
}
