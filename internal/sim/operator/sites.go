package operator

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/raft"
)

// HasSites reports whether the run has the workload "replicas". The initial members are then one site, and as many
// spare servers are another. All servers outside the voting site are learners.
func HasSites(w *cluster.World) bool {
	return w.Options.Workload == "replicas" && w.Knobs.Spares >= w.Knobs.Members
}

// Switchover is one atomic change that makes the servers of a site the only voters.
type Switchover struct {
	From, To []*cluster.Member
	id       uint64
}

// Phase is how far a switchover has come on a leader.
type Phase string

const (
	PhasePending   Phase = "pending"
	phaseJoint     Phase = "joint"
	phaseFinal     Phase = "final"
	PhaseCommitted Phase = "committed"
)

// Phases lists them in order.
var Phases = []Phase{PhasePending, phaseJoint, phaseFinal, PhaseCommitted}

// Switch asks a member for a switchover to the site that the leader is not in.
func Switch(leader, asked *cluster.Member) *Switchover {
	w, n := leader.W, leader.W.Knobs.Members
	s := &Switchover{From: w.Members[:n], To: w.Members[n : 2*n]}
	if slices.Contains(s.To, leader) {
		s.From, s.To = s.To, s.From
	}
	want := Wants(leader)
	for i := range want {
		want[i].Suffrage = raft.Learner
		if slices.Contains(s.To, w.Member(want[i].ID)) {
			want[i].Suffrage = raft.Voter
		}
	}
	s.id = newChangeID(w)
	request(asked, raft.Change{ID: s.id, Members: want, Ready: true})
	return s
}

// PhaseOn returns "" unless the member's latest configuration belongs to the switchover.
func (s *Switchover) PhaseOn(status raft.Status) Phase {
	switch c := status.Configuration; {
	case c.Change != s.id:
		return ""
	case c.Joint():
		return phaseJoint
	case c.Pending():
		return PhasePending
	case c.Index > status.CommitIndex:
		return phaseFinal
	}
	return PhaseCommitted
}

// DrawSite returns one of the two sites, and its name.
func (s *Switchover) DrawSite(w *cluster.World) (site []*cluster.Member, name string) {
	if w.Chance(500) {
		return s.From, "old"
	}
	return s.To, "new"
}

// WithLearners adds all available servers to want as learners, and schedules the start of those that are not running.
func WithLearners(w *cluster.World, want []raft.Member) []raft.Member {
	for _, m := range w.Members {
		isWanted := slices.ContainsFunc(want, func(o raft.Member) bool { return o.ID == m.ID })
		awaitsAddition := m.Up && !m.Wiped && len(m.Group.Status().Configuration.Members) == 0
		if !isWanted && (awaitsAddition || MayComeBack(m)) {
			w.After(0, func() { Install(m) })
			want = append(want, raft.Member{ID: m.ID, Suffrage: raft.Learner})
		}
	}
	return want
}
