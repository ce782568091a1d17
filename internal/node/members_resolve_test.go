package node

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// stepsOfChange returns the configurations that a random change goes through, in order.
func stepsOfChange(r *rand.Rand) (steps []raft.Configuration) {
	c := raft.Configuration{Change: 5, Apart: r.IntN(2) == 0, Forced: r.IntN(2) == 0}
	for id := range NodeID(1 + r.IntN(6)) {
		m := raft.Member{ID: id + 1, Address: "n" + id.Hex() + ":1", Priority: uint8(r.IntN(2) * r.IntN(3))}
		m.Suffrage, m.Target = raft.Learner+raft.Suffrage(r.IntN(2)), raft.Suffrage(r.IntN(3))
		if id == 0 {
			m.Suffrage, m.Target = raft.Voter, raft.Voter
		}
		c.Members = append(c.Members, m)
	}
	for steps = append(steps, c); !c.AtRest(); steps = append(steps, c) {
		joint := c.Joint()
		c.Members = slices.Clone(c.Members)
		for i := range c.Members {
			m := &c.Members[i]
			late := c.Apart && m.Suffrage == raft.Learner && m.Target == raft.Voter && r.IntN(2) == 0
			if m.Old = m.Suffrage; joint {
				m.Old = raft.NonMember
			} else if !late {
				m.Suffrage = m.Target
			}
		}
		if joint {
			c.Members = slices.DeleteFunc(c.Members, func(m raft.Member) bool { return m.Suffrage == raft.NonMember })
		}
	}
	return steps
}

// TestWriteBackChangesNothing: a member list that is read at any step of a change, and written back at that or a later
// step, requests the target of that change. An edited entry takes effect, and does not affect the others.
func TestWriteBackChangesNothing(t *testing.T) {
	for seed := range uint64(300) {
		steps := stepsOfChange(rand.New(rand.NewPCG(seed, 0)))
		for i, then := range steps {
			if _, err := raft.DecodeConfiguration(raft.AppendConfiguration(nil, then)); err != nil {
				t.Fatalf("seed %d: %v is not reachable: %v", seed, then, err)
			}
			read := membersOf(then)
			for _, now := range steps[i:] {
				for _, in := range []*Host{nil, {}} {
					n := &Node[int, int]{shared: &shared{}, replica: replica{owner: in, number: 7}}
					if c := n.resolve(Change{Members: read}, now); !c.changesNothing(now) {
						t.Fatalf("seed %d: read at %v and written at %v, it asks for %+v", seed, then, now, c.Members)
					}
				}
				spread, want := targets(SpreadLeaders(7, read), now), SpreadLeaders(7, targets(read, now))
				if !slices.Equal(spread, want) {
					t.Fatalf("seed %d: SpreadLeaders at %v: %+v, want %+v", seed, then, spread, want)
				}
			}
			checkEdits(t, then)
		}
	}
}

func checkEdits(t *testing.T, now raft.Configuration) {
	t.Helper()
	for i, read := range membersOf(now) {
		edits := []Member{read, read}
		for j := range edits {
			edits[j].Learner, edits[j].Promoting, edits[j].Leaving = j == 0, false, false
		}
		// In a joint configuration, a former voter without Learner is an entry from the step before.
		if flipped := read; !read.Leaving || now.Members[i].Old != raft.Voter {
			flipped.Learner = !read.Learner
			edits = append(edits, flipped)
		}
		for _, edit := range edits {
			members, goal := membersOf(now), now
			members[i], goal.Members = edit, slices.Clone(now.Members)
			if goal.Members[i].Target = raft.Voter; edit.Learner {
				goal.Members[i].Target = raft.Learner
			}
			got := targets(members, now)
			if !leadsTo(goal, got) || leadsTo(now, got) != (goal.Members[i] == now.Members[i]) {
				t.Fatalf("at %v, %+v is edited to %+v, and the list asks for %+v", now, read, edit, got)
			}
		}
	}
}
