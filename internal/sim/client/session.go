package client

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/host/hosterr"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// sessionClient is a client with a session. It retries a command without an outcome on any member, and the command must
// take effect once. It sometimes retries a completed command too, and must get the same response.
type sessionClient struct {
	c           *Clients
	number      int // among all clients
	limits      host.SessionLimits
	id          raft.Index // the session ID; zero if it has no session
	next        uint64     // the next serial number
	Open        []*Command // commands whose responses it still wants, by ascending serial number
	registering bool       // a session registration is in flight
}

// sessionClientsFrom is the number of the first client with a session.
const sessionClientsFrom = 1000

// openMax limits the commands that a session client has in flight.
const openMax = 4

func (c *Clients) startSessionClients() {
	for i := range c.W.Knobs.SessionClients {
		p := &sessionClient{c: c, number: sessionClientsFrom + i, limits: c.W.Knobs.Sessions}
		c.SessionClients = append(c.SessionClients, p)
		p.think()
	}
}

// think schedules the client's next turn after a think time.
func (p *sessionClient) think() { p.c.turn(p.number, p.act) }

// act runs the client's turn: it registers a session, or starts a command in its session.
func (p *sessionClient) act(d plan.Decision) {
	c, w := p.c, p.c.W
	m := c.chooseAvailable()
	switch {
	case c.Stopped:
		return
	case m == nil || w.LeavesOut(d) || len(p.Open) >= openMax || p.registering:
	case p.id == 0:
		p.register(m)
	default:
		cmd := &Command{client: p, rand: w.Rand, Session: p.id, serial: p.next, suffix: c.drawSuffix()}
		p.next++
		c.lastID++
		cmd.Operation = record.Operation{
			Client: p.number, Key: w.Rand.IntN(w.Knobs.Keys), Write: true, Value: c.lastID,
			Call: w.Steps, Return: record.Never,
		}
		p.Open = append(p.Open, cmd)
		c.commands = append(c.commands, cmd)
		check.CheckerOf(w).Opened(cmd.Value, cmd.Session)
		cmd.try(m)
	}
	p.think()
}

// chooseAvailable picks a member that can be called, or returns nil.
func (c *Clients) chooseAvailable() *cluster.Member {
	if m := c.Choose(); m.Up && !c.isOutside(m) && !c.quiet() {
		return m
	}
	return nil
}

// isOutside reports whether m is no longer part of the cluster, which m may not know.
func (c *Clients) isOutside(m *cluster.Member) bool {
	return m.Standing != cluster.IsMember || c.Calm && !slices.Contains(check.Cluster(c.W), m)
}

// abandonOutside abandons a call once its member has left the cluster. It checks every ten seconds.
func (c *Clients) abandonOutside(op *Operation) {
	c.W.After(10*time.Second, func() {
		switch {
		case op.Ended:
		case c.isOutside(op.M):
			c.abandon(op)
		default:
			c.abandonOutside(op)
		}
	})
}

// register registers a session.
func (p *sessionClient) register(m *cluster.Member) {
	p.registering = true
	op := p.c.operation(p.number, m, 0)
	op.Write, op.Control = true, true
	op.Proposal = &host.Proposal{}
	id := host.RandomSessionID(p.c.W.Rand.Uint64())
	if id%4 == 0 { // the ID is the index, as during an upgrade from 0.8.0
		id = 0
	}
	op.Proposal.RegisterSession(id, p.limits)
	op.Done = func(op *Operation) {
		p.registering = false
		if op.Outcome == record.OutcomeApplied {
			p.id, p.next = cmp.Or(id, op.Index), 1
			p.c.W.Report.Sessions++
		}
	}
	p.c.W.LogCall(&op.Call, false)
	p.c.propose(op)
}

// endSession ends the session.
func (p *sessionClient) endSession(m *cluster.Member) {
	op := p.c.operation(p.number, m, 0)
	op.Write, op.Control, op.Leaving = true, true, true
	op.Proposal = &host.Proposal{}
	op.Proposal.EndSession(p.id)
	p.c.W.LogCall(&op.Call, false)
	p.id = 0
	p.c.propose(op)
}

// propose submits op's proposal to its member, and starts op.
func (c *Clients) propose(op *Operation) {
	if err := op.M.Group.Propose(op.Proposal); err != nil {
		c.EndWrite(op, 0, err)
	}
	c.Register(op)
}

// lowestWanted is the lowest serial number of a session whose response the client still wants.
func (p *sessionClient) lowestWanted(session raft.Index) uint64 {
	for _, cmd := range p.Open {
		if cmd.Session == session {
			return cmd.serial
		}
	}
	return p.next
}

// Command is a session command, across all its attempts.
type Command struct {
	record.Operation
	client    *sessionClient
	rand      *rand.Rand // the random source for its attempts
	Session   raft.Index
	serial    uint64
	lowest    uint64 // the lowest wanted serial number at its last attempt
	suffix    []byte
	tries     int
	uncertain bool // an attempt had an unknown outcome
	completed bool // the client has the response; further attempts only check that it stays the same
}

// try proposes the command at a member.
func (cmd *Command) try(m *cluster.Member) {
	c := cmd.client.c
	cmd.tries++
	c.W.Report.Tries++
	op := c.operation(cmd.Client, m, cmd.Key)
	op.Write, op.Value, op.Command = true, cmd.Value, cmd
	op.Session, op.Serial = cmd.Session, cmd.serial
	op.Proposal = &host.Proposal{Data: cmd.data(), Owner: op}
	cmd.lowest = cmd.client.lowestWanted(cmd.Session)
	op.Proposal.InSession(host.SessionCommand{Session: cmd.Session, Serial: cmd.serial, Wanted: cmd.lowest})
	op.Done = func(op *Operation) { c.W.With(cmd.rand, func() { cmd.finishAttempt(op) }) }
	c.abandonOutside(op)
	c.W.LogCall(&op.Call, false)
	c.propose(op)
}

// data is the command's bytes, with space for a header.
func (cmd *Command) data() []byte {
	data := append(make([]byte, host.SessionHeaderBytes+cluster.CommandBytes), cmd.suffix...)
	binary.LittleEndian.PutUint64(data[host.SessionHeaderBytes:], cmd.Value)
	data[host.SessionHeaderBytes+8] = byte(cmd.Key)
	return data
}

// tryAgain retries the command soon, on a random member.
func (cmd *Command) tryAgain() {
	c, r := cmd.client.c, cmd.client.c.W.Rand
	within := loop.Pick(r, 50*time.Millisecond, 500*time.Millisecond, 5*time.Second)
	c.W.After(loop.Between(r, 0, within), func() {
		if m := c.chooseAvailable(); m != nil {
			cmd.try(m)
		} else {
			cmd.tryAgain()
		}
	})
}

// finishAttempt handles the outcome of an attempt.
func (cmd *Command) finishAttempt(op *Operation) {
	c, w := cmd.client.c, cmd.client.c.W
	expired := errors.Is(op.Err, host.ErrSessionExpired)
	switch {
	case op.Outcome == record.OutcomeApplied:
		cmd.applied(op)
		if cmd.tries < 10 && w.Chance(400) {
			cmd.tryAgain()
			return
		}
	case expired:
		check.CheckerOf(w).Expired(cmd.Session)
	case op.Outcome == record.OutcomeUnknown && !c.Stopped && w.Chance(50): // the client gives up
		cmd.uncertain = true
	default:
		cmd.uncertain = cmd.uncertain || op.Outcome == record.OutcomeUnknown
		cmd.tryAgain()
		return
	}
	if expired {
		w.Report.SessionsExpired++
		w.ReachIf(record.RetryExpired, cmd.tries > 1)
		cmd.uncertain = cmd.uncertain || op.Outcome == record.OutcomeUnknown
		if cmd.client.id == cmd.Session {
			cmd.client.id = 0
		}
	}
	cmd.close(op)
}

// applied records that the command was applied, and checks the response to this attempt.
func (cmd *Command) applied(op *Operation) {
	w := cmd.client.c.W
	if !cmd.completed {
		cmd.completed = true
		cmd.Outcome, cmd.Index, cmd.Member, cmd.Return = record.OutcomeApplied, op.Index, op.Member, w.Steps
	}
	response, kept, again := op.Proposal.Response()
	switch {
	case errors.Is(op.Err, host.ErrResultUnavailable):
		w.Report.ResponsesLost++
		check.CheckerOf(w).ResponseLost(op.M, cmd.Value, cmd.serial, op.Err)
		return
	case !again:
		response, kept = op.Response, op.Response != nil
	default:
		w.Report.RespondedAgain++
		w.ReachIf(record.RetryElsewhere, cmd.Member != op.Member)
		if op.Index <= op.M.Machine.RestoredTo {
			w.Report.RespondedFromSnapshots++
			w.Reach(record.RetryFromSnapshot)
		}
	}
	check.CheckerOf(w).Responded(&op.Call, cmd.tries, response, kept)
}

// close records that the client no longer wants the command's response.
func (cmd *Command) close(op *Operation) {
	p, w := cmd.client, cmd.client.c.W
	p.Open = slices.DeleteFunc(p.Open, func(o *Command) bool { return o == cmd })
	if !cmd.completed && !cmd.uncertain {
		cmd.Outcome, cmd.Return = record.OutcomeRejected, w.Steps
		check.CheckerOf(w).Reject(cmd.Value)
	}
	p.c.History = append(p.c.History, cmd.Operation)
	p.c.Extra(cmd.proposeLateDuplicate)
	if p.id == cmd.Session && len(p.Open) == 0 && !p.c.Stopped && w.Chance(30) && op.M.Up {
		p.endSession(op.M)
	}
}

// proposeLateDuplicate sometimes proposes a completed command again, like a long-delayed duplicate. The duplicate must
// not be applied.
func (cmd *Command) proposeLateDuplicate() {
	c, w := cmd.client.c, cmd.client.c.W
	if !cmd.completed || !w.Chaos || !w.Chance(200) {
		return
	}
	within := loop.Pick(w.Rand, 200*time.Millisecond, 2*time.Second, 10*time.Second)
	w.After(loop.Between(w.Rand, 0, within), func() {
		if m := c.chooseAvailable(); m != nil && !c.Stopped {
			w.Reach(record.LateCopy)
			cmd.proposeDuplicate(m)
		}
	})
}

// RetryAfterStart repeats some completed commands on a durable member that has just started. That is when it may lack
// their responses, and few retries would reach it by chance before their clients release them.
func RetryAfterStart(m *cluster.Member) {
	c, w, incarnation := ClientsOf(m.W), m.W, m.Incarnation
	if !w.Chaos || len(c.commands) == 0 || !m.Machine.IsDurable() || plan.LeavesOutCalls(&w.Options) {
		return
	}
	w.With(w.Stream(plan.OfRetries, uint64(m.ID), uint64(incarnation)), func() {
		w.After(loop.Between(w.Rand, 0, 10*time.Millisecond), func() {
			const recent = 16
			for _, cmd := range c.commands[max(0, len(c.commands)-recent):] {
				isAvailable := m.Up && m.Incarnation == incarnation && !c.Stopped && !c.isOutside(m)
				if isAvailable && cmd.completed && check.CheckerOf(w).IsRemembered(cmd.Session, cmd.serial) {
					cmd.proposeDuplicate(m)
				}
			}
		})
	})
}

// proposeDuplicate proposes a completed command again, and checks the outcome.
func (cmd *Command) proposeDuplicate(m *cluster.Member) {
	c, w := cmd.client.c, cmd.client.c.W
	op := c.operation(cmd.Client, m, cmd.Key)
	op.Write, op.Control, op.Value, op.Proposal = true, true, cmd.Value, &host.Proposal{Data: cmd.data(), Owner: op}
	op.Proposal.InSession(host.SessionCommand{Session: cmd.Session, Serial: cmd.serial, Wanted: cmd.lowest})
	op.Done = func(op *Operation) {
		switch checker := check.CheckerOf(w); {
		case errors.Is(op.Err, hosterr.ErrSessionWindow):
			w.Fail("Session", "%v is number %d of session %d and has completed,"+
				" but a late duplicate is rejected as too far ahead: %v", op, cmd.serial, cmd.Session, op.Err)
		case errors.Is(op.Err, host.ErrSessionExpired):
			checker.Expired(cmd.Session)
		case errors.Is(op.Err, host.ErrResultUnavailable):
			checker.ResponseLost(m, cmd.Value, cmd.serial, op.Err)
		case op.Outcome == record.OutcomeApplied:
			response, kept, _ := op.Proposal.Response()
			checker.Responded(&op.Call, cmd.tries, response, kept)
		}
	}
	c.abandonOutside(op)
	w.LogCall(&op.Call, false)
	c.propose(op)
}
