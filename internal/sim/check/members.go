package check

import (
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/raft"
)

// Cluster returns the members in the leader's current configuration. Without a leader, it returns all servers that the
// operator wants running.
func Cluster(w *cluster.World) (of []*cluster.Member) {
	leader := w.Leader()
	for _, m := range w.Members {
		is := m.Standing == cluster.IsMember
		if leader != nil {
			is = CheckerOf(w).IsMember(leader.Group.Status().Configuration.Configuration, m.ID)
		}
		if is {
			of = append(of, m)
		}
	}
	return of
}

// Voters returns the voters in the leader's current configuration, or nil without a leader.
func Voters(w *cluster.World) (of []*cluster.Member) {
	if leader := w.Leader(); leader != nil {
		for _, id := range leader.Group.Status().Configuration.Voters() {
			of = append(of, w.Member(id))
		}
	}
	return of
}

// IsMember reports whether a configuration includes a server, in any role.
func (c *Checker) IsMember(cfg raft.Configuration, id raft.NodeID) bool {
	_, ok := cfg.Member(id)
	return ok
}

// VotersOf returns the IDs of the voters in want.
func VotersOf(want []raft.Member) (voters []raft.NodeID) {
	for _, m := range want {
		if m.Suffrage == raft.Voter {
			voters = append(voters, m.ID)
		}
	}
	return voters
}

func DescribeMembers(ms []raft.Member) string {
	var b strings.Builder
	for _, m := range ms {
		fmt.Fprintf(&b, " n%d", m.ID)
		if m.Suffrage == raft.Learner {
			b.WriteString("(learner)")
		}
	}
	return strings.TrimSpace(b.String())
}

// MayBe reports whether the incarnation that a configuration records for a server is unset or matches its data
// directory.
func MayBe(m *cluster.Member, known raft.Member) bool {
	return known.Incarnation == 0 || known.Incarnation == m.Identity.Incarnation
}

// HasFirstEntry reports whether the first committed entry is on a member's disk.
func (c *Checker) HasFirstEntry(m *cluster.Member) bool {
	return c.CommittedTo() > 0 && c.stored(m, 1).Term == c.CommittedEntry(1).Term
}

// KnowsIncarnation reports whether o's log records a data directory incarnation for m, and no truncation can undo that.
func (c *Checker) KnowsIncarnation(o, m *cluster.Member) bool {
	cfg := c.lastConfigurationOf(&o.Disk.Durable)
	is, _ := cfg.Member(m.ID)
	committed, _ := c.CommittedOnDisk(o).Member(m.ID)
	return is.Incarnation != 0 && committed.Incarnation != 0
}
