package api_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
)

// volatileSum is an OnDemandSnapshotter that keeps its state only in memory, so a new instance has lost its state.
type volatileSum struct {
	applyTime, restoreTime time.Duration
	restoreErr             error

	mu    sync.Mutex
	state struct {
		Sum   int
		Index balsa.Index
		Term  balsa.Term
	}
}

func (s *volatileSum) Apply(batch iter.Seq[balsa.Entry[int, int]]) error {
	for e := range batch {
		time.Sleep(s.applyTime)
		s.mu.Lock()
		s.state.Sum, s.state.Index, s.state.Term = s.state.Sum+e.Command, e.Index, e.Term
		s.mu.Unlock()
		e.Reply(0)
	}
	return nil
}

func (s *volatileSum) Snapshot() (func(io.Writer) error, error) {
	state := s.state
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(state) }, nil
}

func (s *volatileSum) Restore(r io.Reader) error {
	time.Sleep(s.restoreTime)
	s.mu.Lock()
	defer s.mu.Unlock()
	return errors.Join(s.restoreErr, json.NewDecoder(r).Decode(&s.state))
}

func (s *volatileSum) Applied() (balsa.Index, balsa.Term, error) {
	return s.state.Index, s.state.Term, nil
}
func (s *volatileSum) Sync() error               { return nil }
func (s *volatileSum) KeepsAlone() (int64, bool) { return 0, true }

func (s *volatileSum) sum() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state.Sum
}

// newerSum has commands of version 2.
type newerSum struct{ volatileSum }

func (*newerSum) CommandVersion() int { return 2 }
func (*newerSum) VersionOf(int) int   { return 2 }

// openCompacting starts a member whose log is compacted after a few commands.
func (g *soloCluster) openCompacting(id balsa.NodeID, machine balsa.StateMachine[int, int]) *balsa.Node[int, int] {
	g.t.Helper()
	config := g.config(id, id != 1)
	config.SnapshotLogBytes, config.LogTailBytes = 500, 1
	n, err := balsa.Open(g.t.Context(), config, machine)
	g.must(err)
	g.t.Cleanup(func() { n.Abort() })
	return n
}

// within returns a context that expires after the given number of seconds.
func (g *soloCluster) within(seconds time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(g.t.Context(), seconds*time.Second)
	g.t.Cleanup(cancel)
	return ctx
}

// addOnes proposes 1 the given number of times, and waits until the members have compacted their logs.
func (g *soloCluster) addOnes(n *balsa.Node[int, int], times int) {
	g.t.Helper()
	for range times {
		_, err := n.Propose(g.within(10), 1)
		g.must(err)
		time.Sleep(10 * time.Millisecond)
	}
	time.Sleep(time.Second)
}

// TestLearnerThatFailsIsNotPromoted: the cluster keeps running, reports what the change waits for, and can cancel it.
func TestLearnerThatFailsIsNotPromoted(t *testing.T) {
	for waits, machines := range map[string][2]balsa.StateMachine[int, int]{
		"member 2 has not restored its state yet": {
			&volatileSum{}, &volatileSum{restoreTime: 10 * time.Second, restoreErr: errors.New("disk full")},
		},
		"member 2 supports command version 1, but the cluster uses 2": {&newerSum{}, &volatileSum{}},
	} {
		withSolo(t, func(t *testing.T, g *soloCluster) {
			first := g.openCompacting(1, machines[0])
			g.addOnes(first, 50)
			second := g.openCompacting(2, machines[1])
			g.must(first.ChangeMembers(g.within(10), balsa.Change{Members: servers(2), Begin: true, Force: true}))
			for ctx := g.within(60); !strings.Contains(first.Status().MembersPending, waits); time.Sleep(time.Second) {
				if ctx.Err() != nil {
					t.Fatalf("the change waits: %q, want %q", first.Status().MembersPending, waits)
				}
			}
			<-second.Done()
			g.addOnes(first, 1)
			g.must(first.ChangeMembers(g.within(10), balsa.Change{Members: servers(1)}))
		})
	}
}

// TestSlowLearnerIsPromotedUnderLoad: a learner is promoted although its state machine keeps falling further behind.
func TestSlowLearnerIsPromotedUnderLoad(t *testing.T) {
	withSolo(t, func(t *testing.T, g *soloCluster) {
		first, slow := g.start(1), &volatileSum{applyTime: 100 * time.Millisecond}
		for i := range 20 {
			first.add(t, 1, i+1)
		}
		g.openCompacting(2, slow)
		g.must(first.ChangeMembers(g.within(10), balsa.Change{Members: servers(1, 2), Begin: true}))
		for i := 20; first.Status().Members[1].Learner; i++ {
			if i == 300 {
				t.Fatalf("the change waits: %s", first.Status().MembersPending)
			}
			first.add(t, 1, i+1)
			time.Sleep(50 * time.Millisecond)
		}
		if slow.sum() < 20 {
			t.Errorf("it was promoted after %d of the 20 commands before the change", slow.sum())
		}
	})
}

// TestMembersWithoutState: all but the last member lose their state, and start first. They recover it from that member.
func TestMembersWithoutState(t *testing.T) {
	for _, learner := range []bool{false, true} {
		withSolo(t, func(t *testing.T, g *soloCluster) {
			members := servers(1, 2, 3)
			members[2].Learner = learner
			machines := []*volatileSum{{}, {}, {}}
			nodes := make([]*balsa.Node[int, int], len(members))
			for i, m := range members {
				nodes[i] = g.openCompacting(m.ID, machines[i])
			}
			g.must(nodes[0].ChangeMembers(g.within(10), balsa.Change{Members: members}))
			g.addOnes(nodes[0], 50)
			// If compaction outran the first snapshot for the last member, the next one is taken five seconds later.
			time.Sleep(10 * time.Second)
			if sum := machines[2].sum(); sum != 50 {
				t.Fatalf("the last member has the sum %d, want 50", sum)
			}
			for _, n := range nodes {
				n.Abort()
			}
			for i, m := range members[:2] {
				machines[i] = &volatileSum{}
				nodes[i] = g.openCompacting(m.ID, machines[i])
			}
			time.Sleep(10 * time.Second)
			if lag := nodes[0].Status().Lag; !strings.Contains(lag, "lost its state") {
				t.Errorf("Status.Lag is %q", lag)
			}
			members[0].Priority = 1
			g.must(nodes[0].ChangeMembers(g.within(10), balsa.Change{Members: members}))

			g.openCompacting(3, machines[2])
			time.Sleep(30 * time.Second)
			g.addOnes(nodes[1], 1)
			if slices.ContainsFunc(machines, func(m *volatileSum) bool { return m.sum() != 51 }) {
				t.Errorf("the sums are %d, %d and %d, want 51", machines[0].sum(), machines[1].sum(), machines[2].sum())
			}
			if s := nodes[0].Status(); s.Lag != "" || s.Role != "leader" {
				t.Errorf("the preferred member is a %s, and its Status.Lag is %q", s.Role, s.Lag)
			}
		})
	}
}
