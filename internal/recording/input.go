package recording

import "github.com/balsa-raft/balsa/raft"

// Input is a call that can change a core. It is one of the types below.
type Input any

// Each input has the name of a method of raft.Raft, and its arguments.
type (
	Clock   struct{ Now raft.Nanos }
	Tick    struct{}
	Effects struct{}
	Receive struct {
		From    raft.NodeID
		Message raft.Message
	}
	Propose   struct{ Proposals []raft.Proposal }
	Persisted struct{ Seq uint64 }
	Applied   struct{ Index raft.Index }
	Loaded    struct {
		Load    raft.Load
		Entries []raft.Entry
	}
	ReadIndex     struct{ ID raft.ReadID }
	ReadLease     struct{ ID raft.ReadID }
	Unreachable   struct{ Peer raft.NodeID }
	ChangeMembers struct{ Change raft.Change }
	Introduce     struct {
		Peer        raft.NodeID
		Incarnation uint64
	}
	TransferLeadership struct{ To raft.NodeID }
	Compact            struct{ Index raft.Index }
	SnapshotSent       struct{ To raft.NodeID }
	LimitUncommitted   struct{ Bytes uint64 }
	Slept              struct{}
	MaySleep           struct{ After uint64 }
	Wake               struct{}
	ReportMachine      struct{ Report raft.MachineReport }
	AwaitReplacement   struct{}
	Replace            struct {
		Member      raft.NodeID
		Incarnation uint64
		Lost        bool
	}
	ReportHealth struct{ Health raft.Health }
	SetNames     struct {
		Base  raft.Index
		Named []raft.Member
	}
)

// inputs and messages are recorded by their positions in these lists. Append new ones at the end.
var (
	inputs = []any{
		Clock{}, Tick{}, Effects{}, Receive{}, Propose{}, Persisted{}, Applied{}, Loaded{}, ReadIndex{}, ReadLease{},
		Unreachable{}, ChangeMembers{}, Introduce{}, TransferLeadership{}, Compact{}, SnapshotSent{},
		LimitUncommitted{}, Slept{}, MaySleep{}, Wake{}, ReportMachine{}, AwaitReplacement{}, Replace{},
		ReportHealth{}, SetNames{},
	}
	messages = []any{
		raft.RequestVote{}, raft.RequestVoteReply{}, raft.AppendEntries{}, raft.AppendEntriesReply{},
		raft.TimeoutNow{}, raft.InstallSnapshot{}, raft.InstallSnapshotReply{}, raft.ForwardProposals{},
		raft.ForwardReply{}, raft.ReadIndex{}, raft.ReadIndexReply{}, raft.ForwardChange{}, raft.ForwardChangeReply{},
		raft.Awake{}, raft.Beat{}, raft.Repair{}, raft.Digests{},
	}
)

// Outcome is the result of an input.
type Outcome struct {
	// Drawn holds the values that the core requested during the call, in order: random numbers, and the results of a
	// raft.Silence.
	Drawn    []uint64
	Err      error         // only its text is recorded
	Term     raft.Term     // of Propose
	Effects  *raft.Effects // of Effects
	Commit   raft.Index    // after Effects
	Panicked bool          // the call panicked
}

// dispatch calls the method that corresponds to an input. Recording and replay share it.
func dispatch(r *raft.Raft, in Input, silence raft.Silence) (o Outcome) {
	switch in := in.(type) {
	case Clock:
		r.Clock(in.Now)
	case Tick:
		r.Tick()
	case Effects:
		e := r.Effects()
		o.Effects, o.Commit = &e, r.Status().CommitIndex
	case Receive:
		o.Err = r.Receive(in.From, in.Message)
	case Propose:
		o.Term, o.Err = r.Propose(in.Proposals...)
	case Persisted:
		r.Persisted(in.Seq)
	case Applied:
		r.Applied(in.Index)
	case Loaded:
		r.Loaded(in.Load, in.Entries)
	case ReadIndex:
		o.Err = r.ReadIndex(in.ID)
	case ReadLease:
		o.Err = r.ReadLease(in.ID)
	case Unreachable:
		r.Unreachable(in.Peer)
	case ChangeMembers:
		o.Err = r.ChangeMembers(in.Change)
	case Introduce:
		r.Introduce(in.Peer, in.Incarnation)
	case TransferLeadership:
		o.Err = r.TransferLeadership(in.To)
	case Compact:
		r.Compact(in.Index)
	case SnapshotSent:
		r.SnapshotSent(in.To)
	case LimitUncommitted:
		r.LimitUncommitted(in.Bytes)
	case Slept:
		r.Slept()
	case MaySleep:
		r.MaySleep(in.After, silence)
	case Wake:
		r.Wake(silence)
	case ReportMachine:
		r.ReportMachine(in.Report)
	case ReportHealth:
		r.ReportHealth(in.Health)
	case AwaitReplacement:
		r.AwaitReplacement()
	case SetNames:
		o.Err = r.SetNames(in.Base, in.Named)
	case Replace:
		o.Err = r.Replace(in.Member, in.Incarnation, in.Lost)
	default:
		panic("recording: an input has no method")
	}
	return o
}

// Clock is [raft.Raft.Clock].
func (c *Core) Clock(now raft.Nanos) {
	c.now = now
	if c.tapes == nil {
		c.Raft.Clock(now)
		return
	}
	c.record(Clock{now}, nil)
}

// Tick is [raft.Raft.Tick].
func (c *Core) Tick() {
	if c.tapes == nil {
		c.Raft.Tick()
		return
	}
	c.record(Tick{}, nil)
}

// Effects is [raft.Raft.Effects].
func (c *Core) Effects() raft.Effects {
	if c.tapes == nil {
		return c.Raft.Effects()
	}
	return *c.record(Effects{}, nil).Effects
}

// Receive is [raft.Raft.Receive].
func (c *Core) Receive(from raft.NodeID, message raft.Message) error {
	if c.tapes == nil {
		return c.Raft.Receive(from, message)
	}
	return c.record(Receive{from, message}, nil).Err
}

// Propose is [raft.Raft.Propose].
func (c *Core) Propose(proposals ...raft.Proposal) (raft.Term, error) {
	if c.tapes == nil {
		return c.Raft.Propose(proposals...)
	}
	o := c.record(Propose{proposals}, nil)
	return o.Term, o.Err
}

// Persisted is [raft.Raft.Persisted].
func (c *Core) Persisted(seq uint64) {
	if c.tapes == nil {
		c.Raft.Persisted(seq)
		return
	}
	c.record(Persisted{seq}, nil)
}

// Applied is [raft.Raft.Applied].
func (c *Core) Applied(index raft.Index) {
	if c.tapes == nil {
		c.Raft.Applied(index)
		return
	}
	c.record(Applied{index}, nil)
}

// Loaded is [raft.Raft.Loaded].
func (c *Core) Loaded(load raft.Load, entries []raft.Entry) {
	if c.tapes == nil {
		c.Raft.Loaded(load, entries)
		return
	}
	c.record(Loaded{load, entries}, nil)
}

// ReadIndex is [raft.Raft.ReadIndex].
func (c *Core) ReadIndex(id raft.ReadID) error {
	if c.tapes == nil {
		return c.Raft.ReadIndex(id)
	}
	return c.record(ReadIndex{id}, nil).Err
}

// ReadLease is [raft.Raft.ReadLease].
func (c *Core) ReadLease(id raft.ReadID) error {
	if c.tapes == nil {
		return c.Raft.ReadLease(id)
	}
	return c.record(ReadLease{id}, nil).Err
}

// Unreachable is [raft.Raft.Unreachable].
func (c *Core) Unreachable(peer raft.NodeID) {
	if c.tapes == nil {
		c.Raft.Unreachable(peer)
		return
	}
	c.record(Unreachable{peer}, nil)
}

// ChangeMembers is [raft.Raft.ChangeMembers].
func (c *Core) ChangeMembers(change raft.Change) error {
	if c.tapes == nil {
		return c.Raft.ChangeMembers(change)
	}
	return c.record(ChangeMembers{change}, nil).Err
}

// Introduce is [raft.Raft.Introduce].
func (c *Core) Introduce(peer raft.NodeID, incarnation uint64) {
	if c.tapes == nil {
		c.Raft.Introduce(peer, incarnation)
		return
	}
	c.record(Introduce{peer, incarnation}, nil)
}

// TransferLeadership is [raft.Raft.TransferLeadership].
func (c *Core) TransferLeadership(to raft.NodeID) error {
	if c.tapes == nil {
		return c.Raft.TransferLeadership(to)
	}
	return c.record(TransferLeadership{to}, nil).Err
}

// Compact is [raft.Raft.Compact].
func (c *Core) Compact(index raft.Index) {
	if c.tapes == nil {
		c.Raft.Compact(index)
		return
	}
	c.record(Compact{index}, nil)
}

// SnapshotSent is [raft.Raft.SnapshotSent].
func (c *Core) SnapshotSent(to raft.NodeID) {
	if c.tapes == nil {
		c.Raft.SnapshotSent(to)
		return
	}
	c.record(SnapshotSent{to}, nil)
}

// LimitUncommitted is [raft.Raft.LimitUncommitted].
func (c *Core) LimitUncommitted(bytes uint64) {
	if c.tapes == nil {
		c.Raft.LimitUncommitted(bytes)
		return
	}
	c.record(LimitUncommitted{bytes}, nil)
}

// Slept is [raft.Raft.Slept].
func (c *Core) Slept() {
	if c.tapes == nil {
		c.Raft.Slept()
		return
	}
	c.record(Slept{}, nil)
}

// MaySleep is [raft.Raft.MaySleep].
func (c *Core) MaySleep(after uint64, silence raft.Silence) {
	if c.tapes == nil {
		c.Raft.MaySleep(after, silence)
		return
	}
	c.record(MaySleep{after}, silence)
}

// Wake is [raft.Raft.Wake].
func (c *Core) Wake(silence raft.Silence) {
	if c.tapes == nil {
		c.Raft.Wake(silence)
		return
	}
	c.record(Wake{}, silence)
}

// ReportMachine is [raft.Raft.ReportMachine].
func (c *Core) ReportMachine(report raft.MachineReport) {
	if c.tapes == nil {
		c.Raft.ReportMachine(report)
		return
	}
	c.record(ReportMachine{report}, nil)
}

// AwaitReplacement is [raft.Raft.AwaitReplacement].
func (c *Core) AwaitReplacement() {
	if c.tapes == nil {
		c.Raft.AwaitReplacement()
		return
	}
	c.record(AwaitReplacement{}, nil)
}

// SetNames is [raft.Raft.SetNames].
func (c *Core) SetNames(base raft.Index, named []raft.Member) error {
	if c.tapes == nil {
		return c.Raft.SetNames(base, named)
	}
	return c.record(SetNames{base, named}, nil).Err
}

// Replace is [raft.Raft.Replace].
func (c *Core) Replace(member raft.NodeID, incarnation uint64, lost bool) error {
	if c.tapes == nil {
		return c.Raft.Replace(member, incarnation, lost)
	}
	return c.record(Replace{member, incarnation, lost}, nil).Err
}

// ReportHealth is [raft.Raft.ReportHealth].
func (c *Core) ReportHealth(health raft.Health) {
	if c.tapes == nil {
		c.Raft.ReportHealth(health)
		return
	}
	c.record(ReportHealth{health}, nil)
}
