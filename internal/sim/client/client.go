package client

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// Clients write and read registers on any member of a run.
type Clients struct {
	W       *cluster.World
	Stopped bool // no client starts anything new
	Calm    bool // no client gives up

	QuietUntil time.Duration // clients start no new writes until then; see KeepQuiet

	lastID         uint64             // the value of the last write: each is unique in the run
	History        []record.Operation // all writes, and the reads that must be linearizable with them
	SessionClients []*sessionClient
	commands       []*Command  // all session commands
	turns          map[int]int // the number of turns that each client has had
}

var allClients = cluster.NewNote[Clients]()

// ClientsOf returns a run's clients.
func ClientsOf(w interface{ Notebook() *cluster.Notes }) *Clients { return allClients.Of(w) }

// StartClients creates a run's clients.
func StartClients(w *cluster.World) { *allClients.Of(w) = Clients{W: w, turns: make(map[int]int)} }

// Start starts the clients.
func (c *Clients) Start() {
	for i := range c.W.Knobs.Clients {
		c.think(i)
	}
	c.startSessionClients()
}

// think schedules a client's next operation after a think time.
func (c *Clients) think(client int) {
	if !c.Stopped {
		c.turn(client, func(d plan.Decision) { c.act(client, d) })
	}
}

// turn schedules do after a random think time. Each turn has its own random source.
func (c *Clients) turn(client int, do func(plan.Decision)) {
	c.turns[client]++
	d := plan.Decision{Source: client, Number: c.turns[client]}
	c.W.With(c.W.Stream(plan.OfClient, uint64(client), uint64(d.Number)), func() {
		c.W.After(loop.Between(c.W.Rand, 0, c.W.Knobs.Think), func() { do(d) })
	})
}

// act runs a client's turn: one read, or a burst of writes. The next turn is scheduled when the last operation
// completes.
func (c *Clients) act(client int, d plan.Decision) {
	w := c.W
	m := c.Choose()
	if c.Stopped || !m.Up || w.LeavesOut(d) {
		c.think(client)
		return
	}
	key := w.Rand.IntN(w.Knobs.Keys)
	if w.Rand.IntN(100) < w.Knobs.ReadPart || c.quiet() {
		c.next(c.Read(client, m, key, c.DrawAsk()))
		return
	}
	for range w.Rand.IntN(w.Knobs.BurstMax) {
		c.Register(c.Write(client, m, w.Rand.IntN(w.Knobs.Keys)))
	}
	c.next(c.Write(client, m, key))
}

// next starts an operation, and schedules its client's next turn when it completes.
func (c *Clients) next(op *Operation) {
	op.Done = func(op *Operation) {
		if op.Outcome == record.OutcomeRejected { // back off: an immediate retry would be rejected again
			c.W.After(200*time.Millisecond, func() { c.think(op.Client) })
		} else {
			c.think(op.Client)
		}
	}
	c.Register(op)
}

// Choose picks the member to call. It favors members that claim to be leader, because one of them may be deposed.
func (c *Clients) Choose() *cluster.Member {
	w := c.W
	first := w.Rand.IntN(len(w.Members))
	if w.Rand.IntN(100) < w.Knobs.ToLeaders {
		for i := range w.Members {
			m := w.Members[(first+i)%len(w.Members)]
			if m.Up && m.Group.Status().Role == raft.Leader {
				return m
			}
		}
	}
	return w.Members[first]
}

// KeepQuiet suspends new writes until the given time, during the fault phase. Then no new entry reveals to a server
// that its log is too short or its term is stale.
func (c *Clients) KeepQuiet(until time.Duration) { c.QuietUntil = max(c.QuietUntil, until) }

func (c *Clients) quiet() bool { return c.W.Chaos && c.W.Now < c.QuietUntil }

// Operation is a client's call that is in flight.
type Operation struct {
	record.Call
	M        *cluster.Member // the member that was called
	Proposal *host.Proposal
	Patient  bool                // the client never times out
	Done     func(op *Operation) // called on completion; may be nil

	// For a read.
	Ask         check.Ask
	read        *host.Read
	startCommit raft.Index       // the commit index when it started
	condition   record.Condition // its member's condition when it started
	shardSteps  uint64           // its member's shard step count when it started

	// For a session command.
	Command  *Command // the command of which this is an attempt
	Response []byte   // the state machine's response to this attempt
}

// pendingCalls holds the operations in flight on a member's process.
type pendingCalls struct{ Waits []*Operation }

// Calls are the operations that each member's process has to serve.
var Calls = cluster.NewProcessNote[pendingCalls]()

func (c *Clients) operation(client int, m *cluster.Member, key int) *Operation {
	of := record.Operation{Client: client, Member: m.ID, Key: key, Call: c.W.Steps, Return: record.Never}
	return &Operation{Call: record.Call{Operation: of}, M: m}
}

// Write proposes a new value for a register on m. Client -1 is anonymous.
func (c *Clients) Write(client int, m *cluster.Member, key int) *Operation {
	return c.WriteWith(client, m, key, c.drawSuffix)
}

// WriteWith is like Write, but ends the command with the bytes that suffix returns.
func (c *Clients) WriteWith(client int, m *cluster.Member, key int, suffix func() []byte) *Operation {
	return c.WriteInOrder(nil, client, m, key, suffix)
}

// WriteInOrder is like WriteWith, but proposes the command as the next in o, unless o is nil.
func (c *Clients) WriteInOrder(
	o *host.Order, client int, m *cluster.Member, key int, suffix func() []byte,
) *Operation {
	c.W.Report.Writes++
	op := c.operation(client, m, key)
	c.lastID++
	op.Write, op.Value = true, c.lastID
	data := append(make([]byte, host.HeaderBytes+cluster.CommandBytes), suffix()...)
	binary.LittleEndian.PutUint64(data[host.HeaderBytes:], op.Value)
	data[host.HeaderBytes+8] = byte(key)
	op.Proposal = &host.Proposal{Data: data}
	if c.W.Knobs.Fenced && client >= 0 && c.W.Chaos && op.Value%2 == 0 {
		op.Proposal.LeaderTerm = max(m.Group.Status().Term, 2) - raft.Term(op.Value/2%2)
	}
	c.W.LogCall(&op.Call, false)
	if err := propose(m.Group, o, op.Proposal); err != nil {
		c.EndWrite(op, 0, err)
	}
	return op
}

func propose(g *host.Group, o *host.Order, p *host.Proposal) error {
	if o == nil {
		return g.Propose(p)
	}
	return g.ProposeInOrder(o, p, func() bool { return false })
}

// drawSuffix draws the end of a command: padding, or a command for the embedder's state machine.
func (c *Clients) drawSuffix() (b []byte) {
	if c.W.Embedder == nil {
		return make([]byte, c.W.Rand.IntN(c.W.Knobs.ValueBytes+1))
	}
	c.W.Apart(func() { b = c.W.Embedder.DrawCommand(c.W.Rand) })
	return b
}

// Register registers an operation as pending, and sets its timeout.
func (c *Clients) Register(op *Operation) {
	c.W.RecordCall(&op.Call, false)
	if op.Ended {
		c.finished(op)
		return
	}
	calls := Calls.Of(op.M)
	calls.Waits = append(calls.Waits, op)
	op.M.Wake()
	if op.Patient {
		return
	}
	limit := loop.Between(c.W.Rand, 100*time.Millisecond,
		loop.Pick(c.W.Rand, 500*time.Millisecond, 2*time.Second, 20*time.Second))
	if c.Stopped {
		limit = 50 * time.Second
	}
	c.W.After(limit, func() {
		// In a healed cluster every call completes without a timeout. While only a quorum is healed, a follower may
		// hear a leader that cannot hear it.
		if !op.Ended && (op.Ask.Hopeless || !c.Calm && (op.Write || !c.Stopped)) {
			c.abandon(op)
		}
	})
}

// Poll completes those of a member's operations that have an outcome.
func (c *Clients) Poll(m *cluster.Member) {
	for i := 0; i < len(Calls.Of(m).Waits); i++ {
		calls := Calls.Of(m)
		op := calls.Waits[i]
		if !op.Ended && !c.collect(op) {
			continue
		}
		calls.Waits = append(calls.Waits[:i], calls.Waits[i+1:]...)
		i--
		c.finished(op)
		if !m.Up {
			return
		}
	}
}

// collect records an operation's outcome, and reports whether it has one.
func (c *Clients) collect(op *Operation) bool {
	if op.Write {
		if !cluster.IsClosed(op.Proposal.Done()) {
			return false
		}
		i, err := op.M.Group.Outcome(op.Proposal)
		c.EndWrite(op, i, err)
		return true
	}
	if !cluster.IsClosed(op.read.Done()) {
		return false
	}
	i, err := op.read.Index()
	c.endRead(op, i, err)
	return true
}

// abandon cancels an operation whose client has given up.
func (c *Clients) abandon(op *Operation) {
	if op.Write {
		i, err := op.M.Group.Abandon(op.Proposal)
		c.EndWrite(op, i, err)
	} else {
		op.read.Abandon()
		c.endRead(op, 0, host.ErrNoLeader)
	}
	c.Poll(op.M)
}

// Leave ends the calls still pending at the end of the run, on removed servers that may never learn of their removal.
func (c *Clients) Leave() {
	for _, m := range c.W.Members {
		for _, op := range Calls.Of(m).Waits {
			op.Err = errRunEnds
			c.lost(op)
		}
		Calls.Of(m).Waits = nil
	}
}

var errRunEnds = errors.New("the run ends")

// Died ends all calls pending on a process that has died.
func Died(m *cluster.Member) {
	c := ClientsOf(m.W)
	waits := Calls.Of(m).Waits
	*Calls.Of(m) = pendingCalls{}
	for _, op := range waits {
		c.lost(op)
	}
}

// lost ends an operation whose member has died. It may have an outcome that was not collected yet.
func (c *Clients) lost(op *Operation) {
	op.Ended = true
	c.finished(op)
}

// EndWrite records the outcome of a proposal, as the member's host returns it.
func (c *Clients) EndWrite(op *Operation, i raft.Index, err error) {
	op.Ended, op.Err = true, err
	switch {
	case err == nil || errors.Is(err, host.ErrResultUnavailable):
		op.Outcome, op.Index = record.OutcomeApplied, i
	case errors.Is(err, host.ErrNotCommitted):
		op.Outcome = record.OutcomeRejected
	case !errors.Is(err, host.ErrUnknownOutcome):
		c.W.Fail("Outcome", "n%d fails a proposal with an error that states no outcome: %v", op.M.ID, err)
	}
	if op.Outcome != record.OutcomeUnknown {
		op.Return = c.W.Steps
	}
	if op.Outcome == record.OutcomeApplied {
		check.CheckerOf(c.W).Shown(op.M, i)
		c.checkFence(op)
	}
	c.W.LogCall(&op.Call, true)
	if !op.Control && op.Command == nil {
		check.CheckerOf(c.W).Wrote(&op.Call)
	}
}

// checkFence checks that an applied write with a LeaderTerm was appended by its own member in that term.
func (c *Clients) checkFence(op *Operation) {
	if op.Proposal == nil || op.Proposal.LeaderTerm == 0 {
		return
	}
	checker, want := check.CheckerOf(c.W), op.Proposal.LeaderTerm
	if got := checker.CommittedEntry(op.Index).Term; got != want || checker.Leaders[got].Member != op.M.ID {
		c.W.Fail("Outcome", "a write for n%d as the leader of term %d is entry %d of term %d, which n%d led",
			op.M.ID, want, op.Index, got, checker.Leaders[got].Member)
	}
}

// finished adds an operation to the history, and calls its Done.
func (c *Clients) finished(op *Operation) {
	w := c.W
	w.Mix(op.Value, uint64(op.Index), uint64(op.Outcome))
	w.RecordCall(&op.Call, true)
	coverServed(op)
	if op.Control || op.Command != nil { // the history has a session command once, not once per attempt
		if op.Done != nil {
			op.Done(op)
		}
		return
	}
	switch {
	case !op.Write && op.Outcome != record.OutcomeApplied:
		w.Report.ReadsUnserved++
	case op.Write && op.Outcome == record.OutcomeRejected:
		w.Report.Rejected++
	case op.Write && op.Outcome == record.OutcomeUnknown:
		w.Report.Unknown++
	}
	if op.Write || op.Outcome == record.OutcomeApplied && op.Level.Strict() && !op.stale() {
		c.History = append(c.History, op.Operation)
	}
	if op.Done != nil {
		op.Done(op)
	}
}
