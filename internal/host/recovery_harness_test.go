package host

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

const (
	testWALDir       = "data/" + datadir.WALDir
	testSnapshotsDir = "data/" + datadir.SnapshotsDir
	testRemovedDir   = "data/" + datadir.RemovedDir
)

// recoveryRun is a cluster of three in which n3, the victim, recovers from a failure. n1 leads and n2 is partitioned,
// so the latest writes are on n1 and n3 only. It checks each member's term and votes at every step.
type recoveryRun struct {
	*cluster
	leader, lagging, victim *member

	partitioned  *member
	acknowledged []string
	sent         [3]sentState
	afterStep    func() // called after each step of a part of the victim
}

// sentState is what a member has reported to its peers, and must honor after any failure.
type sentState struct {
	term      raft.Term
	votedFor  raft.NodeID // in term
	match     raft.Index  // the last entry that it has acknowledged
	matchTerm raft.Term   // to the leader of this term
}

// machineKind selects the state machines of a recoveryRun.
type machineKind int

const (
	memoryMachines machineKind = iota
	durableMachines
	soleMachines
	checkpointMachines
)

// newRecoveryRun returns a cluster whose members have not started. It takes snapshots only on request.
func newRecoveryRun(t *testing.T, kind machineKind) *recoveryRun {
	c := newCluster(t, 3)
	c.raft.ElectionTicks = 10
	c.compaction = CompactionOptions{TailBytes: 1, ChunkBytes: 256}
	c.durable, c.soleCopy = kind >= durableMachines, kind >= soleMachines
	if kind == checkpointMachines {
		for _, m := range c.members {
			m.files = &filesMachine{format: 1}
		}
	}
	return &recoveryRun{cluster: c, leader: c.member(1), lagging: c.member(2), victim: c.member(3)}
}

// bootstrap elects n1, with the victim's vote, and commits some writes on all members.
func (r *recoveryRun) bootstrap() *recoveryRun {
	r.startAll()
	for i := 0; i < 100 && r.leader.role() != raft.Leader; i++ {
		r.leader.tick()
		r.drain()
	}
	r.write("first", "second", "third")
	return r
}

func (r *recoveryRun) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// observe records the votes and acknowledgements in flight. It is idempotent.
func (r *recoveryRun) observe() {
	for _, l := range r.network {
		switch m := l.message(r.t).(type) {
		case raft.RequestVoteReply:
			if m.VoteGranted && !m.PreVote {
				r.observeVote(l.from, m.Term, l.to)
			}
		case raft.AppendEntries:
			r.observeVote(l.from, m.Term, l.from)
		case raft.AppendEntriesReply:
			if s := &r.sent[l.from-1]; m.Success && m.MatchIndex > s.match {
				s.match, s.matchTerm = m.MatchIndex, m.Term
			}
		}
	}
}

func (r *recoveryRun) observeVote(voter raft.NodeID, term raft.Term, candidate raft.NodeID) {
	s := &r.sent[voter-1]
	if term == s.term && candidate != s.votedFor {
		r.t.Fatalf("n%d has voted for n%d and n%d in term %d", voter, s.votedFor, candidate, term)
	}
	if term > s.term {
		s.term, s.votedFor = term, candidate
	}
}

func (r *recoveryRun) stepPart(m *member, p Part) {
	if m.host == nil || m.stalled[p] {
		return
	}
	m.step(p)
	if s := r.sent[m.id-1]; m.term() < max(s.term, s.matchTerm) {
		r.t.Fatalf("n%d has lowered its term to %d, after it had sent %+v", m.id, m.term(), s)
	}
	if m == r.victim && r.afterStep != nil {
		r.afterStep()
	}
}

// connected reports whether a transport would have a connection between two members.
func (r *recoveryRun) connected(a, b *member) bool {
	if a == r.partitioned || b == r.partitioned || a.host == nil || b.host == nil {
		return false
	}
	return a.host.Admit(b.id, b.host.Identity().Incarnation) == nil &&
		b.host.Admit(a.id, a.host.Identity().Incarnation) == nil
}

// drain is cluster.settle with the partition and the checks.
func (r *recoveryRun) drain() {
	for range 10_000 {
		busy := len(r.network) > 0
		r.observe()
		for _, l := range r.network {
			if r.connected(r.member(l.from), r.member(l.to)) {
				r.deliver(l)
			}
		}
		r.network = nil
		for _, m := range r.members {
			for p := range PartCount {
				if m.host != nil && !m.stalled[p] && !m.host.Idle(p) {
					r.stepPart(m, p)
					busy = true
				}
			}
		}
		if !busy {
			return
		}
	}
	r.t.Fatal("the members do not settle")
}

// advance ticks all members but the partitioned one.
func (r *recoveryRun) advance(ticks int) {
	for range ticks {
		for _, m := range r.members {
			if m != r.partitioned {
				m.now += testTick
				r.stepPart(m, PartShard)
				r.stepPart(m, PartSender)
			}
		}
		r.drain()
	}
}

// await ticks the cluster until done returns true.
func (r *recoveryRun) await(what string, done func() bool) {
	r.t.Helper()
	for tick := 1; tick < 2000; tick++ {
		if done() {
			return
		}
		r.advance(1)
		if tick%r.raft.ElectionTicks == 0 {
			r.stepPart(r.victim, PartRest)
		}
	}
	for _, m := range r.members {
		if m.host != nil {
			s := m.group.Status()
			r.t.Logf("n%d: %v, repair: %v, error: %v, applied %q", m.id, s, s.Repair, m.group.Err(), m.machine.commands)
		}
	}
	r.t.Fatalf("timed out waiting for %s; the log of n3:\n%s", what, &r.victim.log)
}

// currentLeader returns the reachable leader with the highest term, or nil.
func (r *recoveryRun) currentLeader() (leader *member) {
	for _, m := range r.members {
		if m.host == nil || m == r.partitioned || m.role() != raft.Leader {
			continue
		}
		if leader == nil || m.term() > leader.term() {
			leader = m
		}
	}
	return leader
}

// tryWrite proposes a command if there is a leader, and reports whether it was acknowledged without a tick.
func (r *recoveryRun) tryWrite(command string) bool {
	leader := r.currentLeader()
	if leader == nil {
		return false
	}
	p := leader.propose(command)
	r.drain()
	ok := strings.HasPrefix(leader.outcome(p), "applied")
	if ok {
		r.acknowledged = append(r.acknowledged, command)
	}
	return ok
}

func (r *recoveryRun) write(commands ...string) {
	r.t.Helper()
	for _, command := range commands {
		r.await("the write of "+command, func() bool { return r.tryWrite(command) })
	}
}

// writeOnBareQuorum partitions n2, and commits two writes without it.
func (r *recoveryRun) writeOnBareQuorum() {
	r.partitioned = r.lagging
	r.write("penultimate", "latest")
}

// compactLog has a member take a snapshot, and compact its log.
func (r *recoveryRun) compactLog(m *member) {
	r.t.Helper()
	r.advance(r.raft.HeartbeatTicks)
	first := m.first()
	m.group.Compact()
	r.await("the compaction", func() bool { return m.first() > first })
}

// hasRecovered reports whether a member is a voter with the leader's state, and has nothing left to repair.
func (r *recoveryRun) hasRecovered(m *member) bool {
	leader, s := r.currentLeader(), m.group.Status()
	if leader == nil || s.Repair != nil || s.LacksState {
		return false
	}
	self, _ := s.Configuration.Member(m.id)
	return self.Suffrage == raft.Voter && s.AppliedIndex == leader.group.Status().LastIndex &&
		slices.Equal(m.machine.commands, leader.machine.commands)
}

// replaceVictim has the leader record the victim's data directory, if that replaces a lost one.
func (r *recoveryRun) replaceVictim() {
	if leader := r.currentLeader(); leader != nil && r.victim.host.Replacing() {
		leader.group.Replace(r.victim.id, r.victim.host.Identity().Incarnation)
	}
}

// expectSurvivesLossOfLeader lets n2 and n3 try to elect a leader and to commit without n1. Then n1 returns, and all
// members must converge on a state with every acknowledged write.
func (r *recoveryRun) expectSurvivesLossOfLeader() {
	r.t.Helper()
	r.partitioned = r.leader
	for i := 0; i < 4 && !r.tryWrite("without n1"); i++ {
		r.advance(r.raft.ElectionTicks)
	}
	r.partitioned = nil
	r.await("convergence", func() bool {
		r.replaceVictim()
		return r.hasRecovered(r.leader) && r.hasRecovered(r.lagging) && r.hasRecovered(r.victim)
	})
	for _, command := range r.acknowledged {
		if !slices.Contains(r.victim.machine.commands, command) {
			r.t.Fatalf("the acknowledged write %q is lost: the state is %q", command, r.victim.machine.commands)
		}
	}
}

// grantsVote reports whether the victim votes for n2, if the log of that ends with the given entry.
func (r *recoveryRun) grantsVote(term raft.Term, last raft.Index, lastTerm raft.Term) bool {
	r.network = nil
	r.victim.receive(2, raft.RequestVote{
		Term: term, CandidateID: 2, LastLogIndex: last, LastLogTerm: lastTerm, Transfer: true,
	})
	r.victim.work()
	r.observe()
	return slices.ContainsFunc(take[raft.RequestVoteReply](r.cluster, 2), func(l message) bool {
		return l.message(r.t).(raft.RequestVoteReply).VoteGranted
	})
}

// expectHonorsSentState checks the victim's term and vote, and that it rejects a candidate that is missing only the
// last entry that it has acknowledged.
func (r *recoveryRun) expectHonorsSentState() {
	r.t.Helper()
	sent, s := r.sent[2], r.victim.group.Status()
	if s.Term < sent.term || s.Term == sent.term && s.VotedFor != sent.votedFor {
		r.t.Fatalf("n3 is in term %d with a vote for n%d, after it had sent %+v", s.Term, s.VotedFor, sent)
	}
	if sent.match > 1 && r.grantsVote(s.Term+1, sent.match-1, sent.matchTerm) {
		r.t.Fatalf("n3 votes for a candidate without entry %d, which it has acknowledged", sent.match)
	}
}

// victimFiles returns the paths of the victim's files in dir that start with prefix.
func (r *recoveryRun) victimFiles(dir, prefix string) (paths []string) {
	names, err := datadir.List(r.victim.fs, dir)
	r.must(err)
	for _, name := range names {
		if strings.HasPrefix(name, prefix) {
			paths = append(paths, dir+"/"+name)
		}
	}
	return paths
}

// deleteFiles durably deletes victimFiles.
func (r *recoveryRun) deleteFiles(dir, prefix string) {
	for _, name := range r.victimFiles(dir, prefix) {
		r.must(r.victim.fs.Remove(name))
		r.must(r.victim.fs.SyncDir(dir))
	}
}

// corruptFiles flips a bit near the end of victimFiles.
func (r *recoveryRun) corruptFiles(dir, prefix string) {
	for _, name := range r.victimFiles(dir, prefix) {
		if size := len(contents(r.t, r.victim.fs, name)); size > 20 {
			r.must(r.victim.fs.Flip(name, int64(size-20), 1))
		}
	}
}

// corruptEntry flips a bit of a command, if the victim's WAL has it.
func (r *recoveryRun) corruptEntry(command string) {
	for _, name := range r.victimFiles(testWALDir, "wal-") {
		if at := bytes.Index(contents(r.t, r.victim.fs, name), []byte(command)); at >= 0 {
			r.must(r.victim.fs.Flip(name, int64(at), 1))
		}
	}
}

// diskChecksum identifies the names and contents of a disk's files, and which of them are durable.
func diskChecksum(t *testing.T, disk *memfs.FS) uint32 {
	sum := crc32.NewIEEE()
	for line := range strings.Lines(disk.String()) {
		fmt.Fprint(sum, line)
		sum.Write(contents(t, disk, strings.Trim(strings.Fields(line)[0], "*")))
	}
	return sum.Sum32()
}
