package operator

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// operator is the operator's state in one run.
type operator struct {
	Moves            bool          // servers restart with new addresses: see moves.go
	dropChangesUntil time.Duration // membership change requests sent up to this time are dropped
}

var Operators = cluster.NewNote[operator]()

// pendingRequests are the operator's outstanding requests to a process.
type pendingRequests struct {
	TransferRequests []*transferRequest
	Wishes           []*changeRequest
	Takings          []*snapshotRequest
}

var Requests = cluster.NewProcessNote[pendingRequests]()

// ForgetRequests drops the pending requests of a process that has died.
func ForgetRequests(m *cluster.Member) { *Requests.Of(m) = pendingRequests{} }

// changeRequest is a membership change request.
type changeRequest struct {
	*host.MembersChange
	ID   uint64
	Want []raft.Member
}

// Wish requests a membership change to want from m. Half of the time, the members are changed one at a time.
func Wish(m *cluster.Member, want []raft.Member, force bool) { WishFor(m, want, force, 500) }

// WishFor is like Wish, but changes the members one at a time with a probability of apart in 1000.
func WishFor(m *cluster.Member, want []raft.Member, force bool, apart int) {
	request(m, raft.Change{
		ID: newChangeID(m.W), Members: want, Force: force,
		Apart: m.W.Chance(apart), Ready: m.W.Chaos && m.W.Chance(100),
	})
}

func newChangeID(w *cluster.World) uint64 { return w.Rand.Uint64() | 1 }

// request submits a change that is based on m's configuration. In the fault phase, it is abandoned after a while.
func request(m *cluster.Member, change raft.Change) {
	base := m.Group.Status().Configuration.Change
	check.CheckerOf(m.W).Configurations.Bases[change.ID] = base
	change.Base = cmp.Or(base, host.FirstBase)
	ch := &changeRequest{ID: change.ID, Want: change.Members, MembersChange: m.Group.ChangeMembers(change)}
	m.W.Report.Changes++
	m.W.Strikes(plan.FaultMembers, m)
	m.Logf("is asked for the members %v", check.DescribeMembers(ch.Want))
	Requests.Of(m).Wishes = append(Requests.Of(m).Wishes, ch)
	m.Wake()
	if !m.W.Chaos {
		return
	}
	incarnation := m.Incarnation
	m.W.After(loop.Between(m.W.Rand, 0, 4*m.W.Knobs.ElectionTimeout()), func() {
		if m.Up && m.Incarnation == incarnation {
			m.Group.AbandonChange(ch.MembersChange)
			m.Wake()
		}
	})
}

// Wants returns the target membership, as far as m knows it.
func Wants(m *cluster.Member) (want []raft.Member) {
	for _, known := range m.Group.Status().Configuration.Members {
		if known.Target != raft.NonMember {
			want = append(want, raft.Member{ID: known.ID, Suffrage: known.Target, Priority: known.Priority})
		}
	}
	return want
}

// DrawMembers draws a membership to request from m: the members that m knows, with a few changes. Lost servers are
// replaced first.
func DrawMembers(w *cluster.World, m *cluster.Member) []raft.Member {
	want := Wants(m)
	lost := Lost(w)
	if len(lost) > 0 {
		want = slices.DeleteFunc(want, func(m raft.Member) bool { return slices.Contains(lost, m.ID) })
		return WithAnother(w, want)
	}
	for range 1 + w.Rand.IntN(3) {
		switch w.Rand.IntN(4) {
		case 0, 1:
			want = WithAnother(w, want)
		case 2:
			if i := w.Rand.IntN(len(want)); len(want) > 1 {
				want = slices.Delete(want, i, i+1)
			}
		case 3:
			member := &want[w.Rand.IntN(len(want))]
			member.Suffrage = loop.Pick(w.Rand, raft.Learner, raft.Voter)
			member.Priority = loop.Pick[uint8](w.Rand, 0, member.Priority, 1)
		}
	}
	if !slices.ContainsFunc(want, func(m raft.Member) bool { return m.Suffrage == raft.Voter }) {
		want[0].Suffrage = raft.Voter
	}
	if w.Knobs.Labels {
		want[w.Rand.IntN(len(want))].Data = strings.Repeat("d", w.Rand.IntN(raft.LabelBytesMax+1))
	}
	return want
}

// WithAnother adds a server that is not in want, if there is one, and schedules its start.
func WithAnother(w *cluster.World, want []raft.Member) []raft.Member {
	for _, i := range w.Rand.Perm(len(w.Members)) {
		m := w.Members[i]
		if !slices.ContainsFunc(want, func(o raft.Member) bool { return o.ID == m.ID }) && MayComeBack(m) {
			w.After(loop.Between(w.Rand, 0, 2*w.Knobs.ElectionTimeout()), func() { Install(m) })
			suffrage := loop.Pick(w.Rand, raft.Voter, raft.Voter, raft.Learner)
			return append(want, raft.Member{ID: m.ID, Suffrage: suffrage})
		}
	}
	return want
}

// LeftOut returns the members without m.
func LeftOut(m *cluster.Member, want []raft.Member) []raft.Member {
	return slices.DeleteFunc(want, func(o raft.Member) bool { return o.ID == m.ID })
}

// Install starts a spare server that is to become a member.
func Install(m *cluster.Member) {
	if m.Standing == cluster.IsSpare && m.W.Failure == nil {
		m.Standing = cluster.IsMember
		m.Restart()
	}
}

// FollowWishes polls a member's membership change requests, and reports the outcomes to the Checker.
func FollowWishes(m *cluster.Member) {
	Requests.Of(m).Wishes = slices.DeleteFunc(Requests.Of(m).Wishes, func(c *changeRequest) bool {
		if !cluster.IsClosed(c.Done()) {
			return false
		}
		m.Logf("ends the change to %v: %v", check.DescribeMembers(c.Want), c.Err())
		if c.Err() == nil {
			m.W.Report.ChangesDone++
			check.CheckerOf(m.W).Changed(m, c.ID, c.Want)
		}
		rejected := (*raft.ChangeError)(nil)
		if errors.As(c.Err(), &rejected) && !errors.Is(c.Err(), host.ErrUnknownOutcome) {
			check.CheckerOf(m.W).RejectedChange(c.ID)
		}
		return true
	})
}

// IsGivenUp reports whether a message forwards a change that the operator has abandoned. Such a message is dropped.
func IsGivenUp(m *cluster.Member, sent cluster.Packet, msg raft.Message) bool {
	_, change := msg.(raft.ForwardChange)
	return change && sent.At <= Operators.Of(m.W).dropChangesUntil
}

// EndWishes abandons all membership change requests. Those sent up to the given time and still in flight are dropped.
func EndWishes(w *cluster.World, before time.Duration) {
	Operators.Of(w).dropChangesUntil = before
	for _, m := range w.Members {
		for _, ch := range Requests.Of(m).Wishes {
			m.Group.AbandonChange(ch.MembersChange)
		}
		if m.Up {
			m.Resume()
			m.Step(host.PartShard)
		}
	}
}

// Changing reports whether a membership change is in progress, or an old data directory is in use.
func Changing(w *cluster.World) bool {
	return slices.ContainsFunc(w.Members, func(m *cluster.Member) bool {
		return len(Requests.Of(m).Wishes) > 0 || m.Shelf != nil
	})
}
