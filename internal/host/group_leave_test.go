package host

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestLeave: a group leaves one host while a command is in flight. Its calls fail, the other group and the other
// members keep running, and it rejoins with all its data.
func TestLeave(t *testing.T) {
	c := newCluster(t, 3).startAll()
	c.elect(1)
	replicas := []*replica{c.member(1).joinGroup(5), c.member(2).joinGroup(5), c.member(3).joinGroup(5)}
	expect(t, "a command", do(c, replicas, "a"), "applied at 2")
	s := replicas[2]
	p := newProposal("b")
	if err := s.group.Propose(p); err != nil {
		t.Fatal(err)
	}
	drained := s.group.startDrain()
	core := &s.group.onShard().raft
	leaving := s.group.Leave()
	expect(t, "another Leave", s.group.Leave(), leaving)
	expect(t, "left at once", isClosed(leaving.Done()), false)
	if _, err := s.m.tryJoinGroup(5); !errors.Is(err, ErrJoined) {
		t.Errorf("it is joined again before it has left: %v", err)
	}
	s.m.work()
	expect(t, "left", isClosed(leaving.Done()) && leaving.Err() == nil, true)
	for what, err := range map[string]error{
		"the proposal": p.err, "the wait": drained.err, "another proposal": s.group.Propose(newProposal("c")),
		"the group": s.group.Err(),
	} {
		if !errors.Is(err, ErrLeft) {
			t.Errorf("%s ends with %v", what, err)
		}
	}
	if r, err := s.group.Read(Linearizable); err == nil {
		s.m.work()
		expect(t, "a read", r.shared.err, ErrLeft)
	}
	expect(t, "the group is found", s.m.host.Group(5), nil)
	expect(t, "a command of the others", do(c, replicas[:2], "d"), describeNext(replicas[0]))
	leader := c.elect(1)
	q := leader.propose("elsewhere")
	c.settle()
	expect(t, "the other group", leader.outcome(q), "applied at 2")

	numbered := core.NextEpoch()
	replicas[2] = s.m.joinGroup(5)
	s.m.step(PartShard)
	if replicas[2].group.onShard().raft.NextEpoch() <= numbered {
		t.Error("it numbers its requests as before: leaders would take them for copies")
	}
	expect(t, "a command of all", do(c, replicas, "e"), describeNext(replicas[0]))
	c.pass(3)
	expectReplicas(t, replicas, replicas[0].machine.commands...)
	if got := replicas[0].machine.commands; got[0] != "a" || got[len(got)-1] != "e" {
		t.Errorf("applied: %q", got)
	}
}

// describeNext returns the outcome of the last command that a replica has applied.
func describeNext(s *replica) string { return fmt.Sprintf("applied at %d", s.group.AppliedIndex()) }

// TestLeaveWaitsForTheParts: a group has not left as long as any part has work for it.
func TestLeaveWaitsForTheParts(t *testing.T) {
	for p := PartShard; p < PartCount; p++ {
		if p == PartReader || p == PartPreparer || p == PartRest {
			continue // they do nothing for which a later Join would have to wait
		}
		if p == PartSnapshotter {
			continue // see TestLeaveWaitsForItsOwnSnapshot
		}
		m := newCluster(t, 1).startAll().elect(1)
		s := m.joinGroup(5)
		do(m.c, []*replica{s}, "a")
		m.stalled[p] = true
		leaving := s.group.Leave()
		m.work()
		expect(t, fmt.Sprintf("left while the %v stands still", p), isClosed(leaving.Done()), false)
		m.stalled[p] = false
		m.work()
		expect(t, fmt.Sprintf("left when the %v resumes", p), isClosed(leaving.Done()), true)
	}
}

// TestLeaveWaitsForItsOwnSnapshot: a group has not left while its snapshot is being written. One that only waits for a
// worker is released at once.
func TestLeaveWaitsForItsOwnSnapshot(t *testing.T) {
	m := newCluster(t, 1).startAll().elect(1)
	writing, waiting := m.joinGroup(5).group, m.joinGroup(6).group
	m.work()
	m.stalled[PartSnapshotter] = true
	released := 0
	put := func(g *Group, write func(io.Writer) error) {
		meta := snapshot.Meta{Group: g.id, Index: 1, Term: 1, Configuration: g.onApplier().appliedConfig}
		m.host.snapshotter.put(snapshotWork{group: g, meta: meta, write: write})
	}
	put(writing, func(io.Writer) error {
		writing.Leave()
		waiting.Leave()
		m.work()
		expect(t, "left while its snapshot is being written", isClosed(writing.Leave().Done()), false)
		expect(t, "left while its snapshot waits", isClosed(waiting.Leave().Done()), true)
		return ErrLeft
	})
	put(waiting, func(io.Writer) error { released++; return ErrLeft })
	m.host.snapshotter.Step()
	m.work()
	expect(t, "left after its snapshot", isClosed(writing.Leave().Done()), true)
	expect(t, "calls of the waiting snapshot's function", released, 1)
}

// TestLeaveEnds: Leave does not block on a host that has stopped, even if it stopped before the call.
func TestLeaveEnds(t *testing.T) {
	for _, stop := range []struct {
		name string
		do   func(h *Host)
		want error
	}{
		{"the log fails", func(h *Host) { h.fail(errors.New("out of luck")) }, ErrFailed},
		{"the host is closed", func(h *Host) { h.Close() }, ErrClosed},
	} {
		m := newCluster(t, 1).startAll().elect(1)
		first, second := m.joinGroup(5).group, m.joinGroup(6).group
		m.work()
		before := first.Leave()
		stop.do(m.host)
		for when, l := range map[string]*Leaving{"before": before, "after": second.Leave()} {
			if !isClosed(l.Done()) || !errors.Is(l.Err(), stop.want) {
				t.Errorf("%s, and the group was to leave %s: %v", stop.name, when, l.err)
			}
		}
	}
}

// TestGroupsComeAndGo: three members join a group, leave it, lose power and restart, at random times. One at a time
// removes it with all its data, and rejoins. In the end all have every acknowledged command, in the same order.
func TestGroupsComeAndGo(t *testing.T) {
	long.Sweep(t)
	seeds := 60
	var left, removed, died int
	for seed := range seeds {
		r := &churn{c: newCluster(t, 3), rand: rand.New(rand.NewPCG(uint64(seed), 0)), acknowledged: map[string]bool{}}
		r.c.compaction = CompactionOptions{LogBytes: 2 << 10, TailBytes: 1 << 10, ChunkBytes: 512}
		r.run()
		left, removed, died = left+r.left, removed+r.removed, died+r.died
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
	if left < seeds || removed < seeds/10 || died < seeds/10 {
		t.Errorf("in %d runs a group left %d times, was removed %d times, and processes died in %d calls",
			seeds, left, removed, died)
	}
}

// churn is a run of TestGroupsComeAndGo.
type churn struct {
	c        *cluster
	rand     *rand.Rand
	replicas [3]*replica // nil: the member has not joined the group
	leaving  [3]*Leaving
	slow     [3]Part // for each member, one part that is rarely stepped
	// The ID of the member that has, or may have, removed the group and is missing its log; zero if none.
	gone         int
	lost         directory.Tombstone // that member's tombstone
	proposals    []*Proposal
	owners       []*Group
	acknowledged map[string]bool

	left, removed, died int
}

const churnGroup = raft.GroupID(5)

func (r *churn) run() {
	r.c.startAll()
	for range 1500 {
		i := r.rand.IntN(3)
		m := r.c.members[i]
		if m.host == nil {
			r.start(i)
		}
		switch n := r.rand.IntN(1000); {
		case n < 500:
			if r.rand.IntN(30) == 0 {
				r.slow[i] = Part(r.rand.IntN(int(PartCount)))
			}
			for p := PartShard; p < PartCount; p++ {
				if r.rand.IntN(2) == 0 && m.host != nil && !m.host.Idle(p) && (p != r.slow[i] || r.rand.IntN(30) == 0) {
					m.step(p)
				}
			}
		case n < 750:
			r.deliver()
		case n < 930:
			m.now += testTick
			m.step(PartShard)
			m.step(PartSender)
		case n < 960:
			r.propose(i)
		case n < 980:
			r.joinOrLeave(i)
		case n < 983:
			r.remove(i)
		case n < 990:
			r.die(i, r.rand.IntN(2) == 0)
		}
		r.collect()
	}
	r.finish()
}

// inCall makes a call on a member, whose process may die in the middle of it.
func (r *churn) inCall(i int, do func(m *member)) {
	m := r.c.members[i]
	in := r.rand.IntN(12)
	m.fs.SetHook(func(memfs.Op, string) error {
		if in--; in == 0 {
			panic(died{})
		}
		return nil
	})
	defer func() {
		if v := recover(); v == (died{}) {
			r.died++
			r.die(i, r.rand.IntN(2) == 0)
		} else if v != nil {
			panic(v)
		}
		m.fs.SetHook(nil)
	}()
	do(m)
}

func (r *churn) start(i int) {
	m := r.c.members[i]
	m.start()
	r.replicas[i], r.leaving[i] = nil, nil
}

func (r *churn) die(i int, power bool) {
	if m := r.c.members[i]; power {
		m.cutPower()
	} else {
		m.kill()
	}
	r.replicas[i], r.leaving[i] = nil, nil
}

func (r *churn) deliver() {
	if n := len(r.c.network); n > 0 {
		k := r.rand.IntN(min(n, 10))
		l := r.c.network[k]
		r.c.network = slices.Delete(r.c.network, k, k+1)
		if r.rand.IntN(20) > 0 {
			r.c.deliver(l)
		}
	}
}

func (r *churn) joinOrLeave(i int) {
	switch {
	case r.replicas[i] == nil && (r.leaving[i] == nil || isClosed(r.leaving[i].Done())):
		r.inCall(i, func(m *member) { r.join(i, m) })
	case r.replicas[i] != nil:
		r.leaving[i], r.replicas[i] = r.replicas[i].group.Leave(), nil
		r.left++
	}
}

func (r *churn) join(i int, m *member) {
	s, err := m.tryJoinGroup(churnGroup)
	if err != nil {
		r.c.t.Errorf("n%d does not join: %v", m.id, err)
		return
	}
	r.replicas[i] = s
}

// remove removes the group from one member at a time, because the group would not survive more.
func (r *churn) remove(i int) {
	if r.gone != 0 && !r.hasCaughtUp(r.gone-1) {
		return
	}
	if r.replicas[i] != nil || r.leaving[i] == nil || !isClosed(r.leaving[i].Done()) {
		return
	}
	had, err := r.c.members[i].host.repairs.TombstoneOf(churnGroup)
	if err != nil {
		r.c.t.Error(err)
	}
	r.gone, r.lost = i+1, had
	r.inCall(i, func(m *member) {
		if err := m.host.Remove(churnGroup); err != nil {
			r.c.t.Errorf("n%d does not remove the group: %v", m.id, err)
		}
		r.removed++
	})
}

// hasCaughtUp reports whether a member's log is again as long as when it removed the group.
func (r *churn) hasCaughtUp(i int) bool {
	if r.replicas[i] == nil {
		return false
	}
	s := r.replicas[i].group.Status()
	return s.DurableIndex == s.LastIndex &&
		(s.LastTerm > r.lost.LastTerm || s.LastTerm == r.lost.LastTerm && s.LastIndex >= r.lost.LastIndex)
}

func (r *churn) propose(i int) {
	if s := r.replicas[i]; s != nil {
		p := newProposal(fmt.Sprintf("%d %s", len(r.proposals), strings.Repeat("x", r.rand.IntN(300))))
		if err := s.group.Propose(p); err == nil {
			r.proposals, r.owners = append(r.proposals, p), append(r.owners, s.group)
		}
	}
}

// collect records which commands were acknowledged.
func (r *churn) collect() {
	for k, p := range r.proposals {
		if p == nil || !isClosed(p.Done()) {
			continue
		}
		if _, err := r.owners[k].Outcome(p); err == nil {
			r.acknowledged[string(p.Data[HeaderBytes:])] = true
		}
		r.proposals[k] = nil
	}
}

// finish joins the group on all members that can, and compares what they have applied.
func (r *churn) finish() {
	c := r.c
	var replicas []*replica
	for i, m := range c.members {
		if m.host == nil {
			r.start(i)
		}
		m.work()
		if r.replicas[i] == nil {
			if r.join(i, m); r.replicas[i] == nil {
				continue
			}
		}
		replicas = append(replicas, r.replicas[i])
	}
	if c.t.Failed() {
		return
	}
	outcome := ""
	for range 20 { // a proposal that a snapshot has skipped is not a failure
		if outcome = do(c, replicas, "last"); strings.HasPrefix(outcome, "applied") {
			break
		}
	}
	c.pass(100)
	r.collect()
	for _, s := range replicas {
		if !slices.Equal(s.machine.commands, replicas[0].machine.commands) {
			c.t.Errorf("n%d and n%d have applied different commands:\n%q\n%q",
				replicas[0].m.id, s.m.id, replicas[0].machine.commands, s.machine.commands)
		}
	}
	for command := range r.acknowledged {
		if n := count(replicas[0].machine.commands, command); n != 1 {
			c.t.Errorf("%q was acknowledged, and is there %d times", command, n)
		}
	}
	if !strings.HasPrefix(outcome, "applied") {
		c.t.Errorf("the last command: %s", outcome)
	}
}

func count(all []string, one string) (n int) {
	for _, s := range all {
		if s == one {
			n++
		}
	}
	return n
}
