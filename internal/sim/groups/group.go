package groups

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// run holds the additional groups of one run.
type run struct {
	w        *cluster.World
	groups   []*group // by ID, from cluster.Group + 1
	commands uint64   // the ID of the latest client command

	// operated are the groups that Exercise is operating on, and the only ones that may hold an election. It is nil at
	// other times.
	operated     []*group
	operateUntil time.Duration // when those operations end
}

var runs = cluster.NewNote[run]()

// group is one Raft group: its desired state, and the history that the checks track.
type group struct {
	w             *cluster.World
	id            raft.GroupID
	kind          machineKind
	initialConfig raft.Configuration
	replicas      []*replica // one for each host, member or not

	members   []raft.Member // committed, and known to the operator; nil once the group has been deleted
	target    []raft.Member // the goal of the membership change in progress, or nil
	moveStart int           // the length of the history when that change started
	changing  bool          // a call of ChangeMembers is in flight
	version   uint32        // the highest command version that was proposed

	observations
}

// replica is one host's replica of a group. It outlives the host's processes.
type replica struct {
	*group
	m *cluster.Member

	live       *host.Group // nil while it is not joined
	machine    *machine
	leaving    bool
	disk       machineDisk
	maxVersion uint32 // the highest command version that its binary supports

	// Pending operator actions.
	stoppedUntil     time.Duration
	remove           bool // delete its data
	wipe             bool // delete its state machine's files
	upgrade          bool
	removeAfterSaves int // remove it again after that many writes to its WAL

	forgotten bool // the application starts it only once the host has announced it
	startedIn int  // the last process that has started it and not removed it

	stored     bool // the host may have data of the group
	isInitial  bool // it is an initial member, and has never been removed
	wasRemoved bool // a membership change has removed it, so it may stop with host.ErrRemoved

	replicaFacts
}

// Start creates the first groups, and starts their clients and their operator.
func Start(w *cluster.World) {
	if w.Knobs.Groups == 0 {
		return
	}
	r := runs.Of(w)
	r.w = w
	w.With(w.Stream(plan.OfGroups, 0, 0), func() {
		for range w.Knobs.Groups {
			r.create()
		}
		r.tick()
	})
	for client := range clients {
		r.turn(firstClient+client, 1, w.Knobs.Think, r.call)
	}
	r.turn(operator, 1, w.Knobs.OperateEvery, r.operate)
}

// The numbers that identify the operator and the groups' clients in a run's decisions.
const (
	operator    = 2000
	firstClient = 2001
	clients     = 2
)

// turn schedules the turns of a client or the operator until faults end. Each turn is a decision that can be omitted.
func (r *run) turn(who, n int, every time.Duration, act func()) {
	w := r.w
	w.With(w.Stream(plan.OfGroups, uint64(who), uint64(n)), func() {
		w.After(loop.Between(w.Rand, 0, 2*every), func() {
			if !w.Chaos {
				return
			}
			if !w.LeavesOut(plan.Decision{Source: who, Number: n}) {
				act()
			}
			r.turn(who, n+1, every, act)
		})
	})
}

// create adds a group with random members.
func (r *run) create() *group {
	w := r.w
	g := &group{
		w: w, id: cluster.Group + 1 + raft.GroupID(len(r.groups)), version: 1, observations: newObservations(),
		kind: loop.Pick(w.Rand, inMemory, inMemory, durable, keepsAlone, keepsAlone, keepsAloneAt),
	}
	for _, m := range w.Members {
		g.replicas = append(g.replicas, &replica{group: g, m: m, maxVersion: loop.Pick[uint32](w.Rand, 1, 2, 2)})
	}
	size := min(max(loop.Pick(w.Rand, 1, 2, 3, 3, 3, 3, 3, 5), votersMin(w)), len(w.Members))
	for _, i := range w.Rand.Perm(len(w.Members))[:size] {
		g.members = append(g.members, newMember(w, w.Members[i].ID, raft.Voter))
		g.replicas[i].isInitial = true
	}
	slices.SortFunc(g.members, func(a, b raft.Member) int { return cmp.Compare(a.ID, b.ID) })
	g.initialConfig = raft.Configuration{Members: slices.Clone(g.members)}
	r.groups = append(r.groups, g)
	w.Logf("in group %d: created with %v state machines and the members %v", g.id, g.kind, g.initialConfig)
	return g
}

// delete has all hosts remove the group.
func (g *group) delete() {
	g.w.Logf("in group %d: deleted", g.id)
	g.members, g.target = nil, nil
}

func newMember(w *cluster.World, id raft.NodeID, s raft.Suffrage) raft.Member {
	return raft.Member{ID: id, Suffrage: s, Target: s, Priority: loop.Pick[uint8](w.Rand, 0, 0, 1, 2)}
}

// group returns the additional group with this ID, or nil.
func (r *run) group(id raft.GroupID) *group {
	if id <= cluster.Group || id > cluster.Group+raft.GroupID(len(r.groups)) {
		return nil
	}
	return r.groups[id-cluster.Group-1]
}

// pick returns a group that has not been deleted, and creates one if there is none. A few groups are picked often, so
// that the others have time to quiesce.
func (r *run) pick() *group {
	alive := slices.DeleteFunc(slices.Clone(r.groups), func(g *group) bool { return g.members == nil })
	switch {
	case len(alive) == 0:
		return r.create()
	case r.w.Chaos && r.w.Chance(600):
		alive = alive[:min(2, len(alive))]
	}
	return loop.Pick(r.w.Rand, alive...)
}

func (g *group) on(id raft.NodeID) *replica { return g.replicas[id-1] }

// where returns the replicas that satisfy a condition.
func (g *group) where(match func(*replica) bool) (found []*replica) {
	for _, p := range g.replicas {
		if match(p) {
			found = append(found, p)
		}
	}
	return found
}

// any returns a random replica that satisfies a condition, or nil.
func (g *group) any(match func(*replica) bool) *replica {
	if found := g.where(match); len(found) > 0 {
		return loop.Pick(g.w.Rand, found...)
	}
	return nil
}

// leader returns the running replica that leads the latest term, or nil.
func (g *group) leader() (leader *replica) {
	var term raft.Term
	for _, p := range g.where((*replica).running) {
		if s := p.live.Status(); s.Role == raft.Leader && s.Term >= term {
			leader, term = p, s.Term
		}
	}
	return leader
}

func (g *group) String() string {
	var each []string
	for _, p := range g.where(func(p *replica) bool { return p.wanted() || p.stored }) {
		each = append(each, p.String())
	}
	return fmt.Sprintf("group %d (%v, %d commands): %s", g.id, g.kind, len(g.applied), strings.Join(each, "; "))
}

// running reports whether the replica has joined and has not stopped.
func (p *replica) running() bool { return p.live != nil && p.live.Err() == nil }

// suffrageIn returns the replica's suffrage in a list of members.
func (p *replica) suffrageIn(members []raft.Member) raft.Suffrage {
	if i := slices.IndexFunc(members, func(m raft.Member) bool { return m.ID == p.m.ID }); i >= 0 {
		return members[i].Suffrage
	}
	return raft.NonMember
}

// wanted reports whether the replica is a member, or is to become one.
func (p *replica) wanted() bool {
	return p.suffrageIn(p.members) != raft.NonMember || p.suffrageIn(p.target) != raft.NonMember
}

// isVoter reports whether the replica is a voter, and remains one after the change in progress.
func (p *replica) isVoter() bool {
	return p.suffrageIn(p.members) == raft.Voter && (p.target == nil || p.suffrageIn(p.target) == raft.Voter)
}

func (p *replica) String() string {
	if !p.running() {
		return fmt.Sprintf("n%d does not run it", p.m.ID)
	}
	s := p.live.Status()
	return fmt.Sprintf("%v, %v, %d commands, lacks state: %v, waits for: %q",
		s.Status, s.Configuration.Configuration, p.machine.count, s.LacksState, s.ChangeWaits)
}

// logf adds a line about the replica to the run's story.
func (p *replica) logf(format string, args ...any) {
	if p.w.Story != nil {
		p.m.Logf("in group %d: %s", p.id, fmt.Sprintf(format, args...))
	}
}

// violates fails the run because the replica has violated a property.
func (p *replica) violates(property, format string, args ...any) {
	p.w.Fail(property, "n%d in group %d: %s", p.m.ID, p.id, fmt.Sprintf(format, args...))
}
