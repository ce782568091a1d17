package client

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
)

// Clients put and read registers on any member of a run.
type Clients struct {
	W       *cluster.World
	Stopped bool // no client starts anything new
	Calm    bool // no client gives up

	QuietUntil time.Duration // no client writes anything new before; see KeepQuiet

	lastID         uint64             // the value of the last write: each is unique in the run
	History        []record.Operation // all writes, and the reads that must be linearizable with them
	SessionClients []*sessionClient
	commands       []*Command  // all commands of sessions
	acts           map[int]int // how often each client had its turn, by its number
}

var allClients = cluster.NewNote[Clients]()

// ClientsOf returns a run's clients.
func ClientsOf(w interface{ Notebook() *cluster.Notes }) *Clients { return allClients.Of(w) }

// BeginClients gives a run its clients.
func BeginClients(w *cluster.World) { *allClients.Of(w) = Clients{W: w, acts: make(map[int]int)} }

// Start lets the clients start.
func (c *Clients) Start() {
	for i := range c.W.Knobs.Clients {
		c.think(i)
	}
	c.startSessionClients()
}

// think lets a client wait before its next operation.
func (c *Clients) think(client int) {
	if !c.Stopped {
		c.turn(client, func(d plan.Decision) { c.act(client, d) })
	}
}

// turn lets a client do something after a while. Each turn draws from a source of its own.
func (c *Clients) turn(client int, do func(plan.Decision)) {
	c.acts[client]++
	d := plan.Decision{Source: client, Number: c.acts[client]}
	c.W.With(c.W.Stream(plan.OfClient, uint64(client), uint64(d.Number)), func() {
		c.W.After(loop.Between(c.W.Rand, 0, c.W.Knobs.Think), func() { do(d) })
	})
}

// act is a client's turn: it reads, or writes a burst. It thinks again when its last operation has ended.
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
		c.Begin(c.Write(client, m, w.Rand.IntN(w.Knobs.Keys)))
	}
	c.next(c.Write(client, m, key))
}

// next starts an operation, and lets its client go on when it has ended.
func (c *Clients) next(op *Operation) {
	op.Done = func(op *Operation) {
		if op.Outcome == record.OutcomeRefused { // at once it would be refused again
			c.W.After(200*time.Millisecond, func() { c.think(op.Client) })
		} else {
			c.think(op.Client)
		}
	}
	c.Begin(op)
}

// Choose picks the member to ask. Members that say to lead are the most interesting: one of them may be wrong.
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

// KeepQuiet keeps clients from writing anything new until then, while faults happen. Then no new entry shows a
// server that its log is too short, or that its term is over.
func (c *Clients) KeepQuiet(until time.Duration) { c.QuietUntil = max(c.QuietUntil, until) }

func (c *Clients) quiet() bool { return c.W.Chaos && c.W.Now < c.QuietUntil }

// Operation is a client's call that is in flight.
type Operation struct {
	record.Call
	M        *cluster.Member // that was asked
	Proposal *host.Proposal
	Patient  bool                // the client waits for as long as it takes
	Done     func(op *Operation) // called when the operation has ended; may be nil

	// Of a read.
	Ask        check.Ask
	read       *host.Read
	began      raft.Index       // what was committed when it started
	condition  record.Condition // of its member when it started
	shardSteps uint64           // that its member's shard had done when it started

	// Of a session's command.
	Command *Command // that this is a try of
	Answer  []byte   // that the state machine gave to this try
}

// called is what clients have asked of a member's process, and what has not ended.
type called struct{ Waits []*Operation }

// Calls are the operations that each member's process has to serve.
var Calls = cluster.NewProcessNote[called]()

func (c *Clients) operation(client int, m *cluster.Member, key int) *Operation {
	of := record.Operation{Client: client, Member: m.ID, Key: key, Call: c.W.Steps, Return: record.Never}
	return &Operation{Call: record.Call{Operation: of}, M: m}
}

// Write proposes a new value for a register at m. The client -1 is nobody in particular.
func (c *Clients) Write(client int, m *cluster.Member, key int) *Operation {
	return c.WriteWith(client, m, key, c.ending)
}

// WriteWith is Write of a command that ends with certain bytes.
func (c *Clients) WriteWith(client int, m *cluster.Member, key int, ending func() []byte) *Operation {
	return c.WriteInOrder(nil, client, m, key, ending)
}

// WriteInOrder is WriteWith of a command that is the next of an order, unless that is nil.
func (c *Clients) WriteInOrder(
	o *host.Order, client int, m *cluster.Member, key int, ending func() []byte,
) *Operation {
	c.W.Report.Writes++
	op := c.operation(client, m, key)
	c.lastID++
	op.Write, op.Value = true, c.lastID
	data := append(make([]byte, host.HeaderBytes+cluster.CommandBytes), ending()...)
	binary.LittleEndian.PutUint64(data[host.HeaderBytes:], op.Value)
	data[host.HeaderBytes+8] = byte(key)
	op.Proposal = &host.Proposal{Data: data}
	if c.W.Knobs.Fenced && client >= 0 && c.W.Chaos && op.Value%2 == 0 {
		op.Proposal.LeaderTerm = max(m.Group.Status().Term, 2) - raft.Term(op.Value/2%2)
	}
	c.W.TellCall(&op.Call, false)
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

// ending draws the bytes with which a command ends: padding, or a command of the embedder's state machine.
func (c *Clients) ending() (b []byte) {
	if c.W.Embedder == nil {
		return make([]byte, c.W.Rand.IntN(c.W.Knobs.ValueBytes+1))
	}
	c.W.Apart(func() { b = c.W.Embedder.DrawCommand(c.W.Rand) })
	return b
}

// Begin lets an operation wait for its outcome, and gives it a time limit.
func (c *Clients) Begin(op *Operation) {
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
		// In a mended cluster everything ends by itself. While only a majority is mended, a follower may hear a
		// leader that does not hear it.
		if !op.Ended && (op.Ask.Hopeless || !c.Calm && (op.Write || !c.Stopped)) {
			c.abandon(op)
		}
	})
}

// Poll ends those of a member's operations that have an outcome.
func (c *Clients) Poll(m *cluster.Member) {
	for i := 0; i < len(Calls.Of(m).Waits); i++ {
		calls := Calls.Of(m)
		op := calls.Waits[i]
		if !op.Ended && !c.look(op) {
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

// look takes an operation's outcome, and reports whether there is one.
func (c *Clients) look(op *Operation) bool {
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

// abandon ends an operation whose client waits no longer.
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

// Leave ends, with the run, what still waits at servers that are no longer members: nobody may ever tell them so.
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

// Died ends all that was asked of a process that has died.
func Died(m *cluster.Member) {
	c := ClientsOf(m.W)
	waits := Calls.Of(m).Waits
	*Calls.Of(m) = called{}
	for _, op := range waits {
		c.lost(op)
	}
}

// lost ends an operation whose member has died. It may have an outcome that nobody has looked at yet.
func (c *Clients) lost(op *Operation) {
	op.Ended = true
	c.finished(op)
}

// EndWrite records the outcome of a proposal, as the member's host returns it.
func (c *Clients) EndWrite(op *Operation, i raft.Index, err error) {
	op.Ended, op.Err = true, err
	switch {
	case err == nil || errors.Is(err, host.ErrAnswerLost):
		op.Outcome, op.Index = record.OutcomeApplied, i
	case errors.Is(err, host.ErrNotCommitted):
		op.Outcome = record.OutcomeRefused
	case !errors.Is(err, host.ErrUnknownOutcome):
		c.W.Fail("Outcome", "n%d ends a proposal with an error that has no outcome: %v", op.M.ID, err)
	}
	if op.Outcome != record.OutcomeUnknown {
		op.Return = c.W.Steps
	}
	if op.Outcome == record.OutcomeApplied {
		check.CheckerOf(c.W).Shown(op.M, i)
		c.checkFence(op)
	}
	c.W.TellCall(&op.Call, true)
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

// finished enters an operation in the history and lets its client go on.
func (c *Clients) finished(op *Operation) {
	w := c.W
	w.Mix(op.Value, uint64(op.Index), uint64(op.Outcome))
	w.RecordCall(&op.Call, true)
	if op.Control || op.Command != nil { // the history has a session's command once, and not each of its tries
		if op.Done != nil {
			op.Done(op)
		}
		return
	}
	switch {
	case !op.Write && op.Outcome != record.OutcomeApplied:
		w.Report.ReadsUnanswered++
	case op.Write && op.Outcome == record.OutcomeRefused:
		w.Report.Refused++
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
