package groups

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/raft"
)

// command is what clients propose. Its ID is unique in a run, and increases with time.
type command struct {
	id      uint64
	after   uint64 // the command before it in a pipeline, or zero
	version uint32
}

const commandBytes = 20

// proposal returns a proposal of the command. Its Owner receives the result.
func (c command) proposal(header, padding int) *host.Proposal {
	b := binary.LittleEndian.AppendUint64(make([]byte, header, header+commandBytes+padding), c.id)
	b = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64(b, c.after), c.version)
	return &host.Proposal{Data: b[:cap(b)], Owner: new(int)}
}

func decodeCommand(b []byte) command {
	le := binary.LittleEndian
	return command{le.Uint64(b), le.Uint64(b[8:]), le.Uint32(b[16:])}
}

// pending is a call in flight on a host.
type pending struct {
	on   *replica
	done <-chan struct{}
	then func(died bool)
}

// inFlight holds each host's pending calls.
var inFlight = cluster.NewNote[[]*pending]()

// await calls then once done is closed, or the host's process has died. It may do so within a step of the host.
func (p *replica) await(done <-chan struct{}, then func(died bool)) {
	calls := inFlight.Of(p.m)
	*calls = append(*calls, &pending{p, done, then})
	p.m.Wake()
}

// Poll runs the callbacks of a host's completed calls.
func Poll(m *cluster.Member) {
	calls := inFlight.Of(m)
	for i := 0; i < len(*calls); {
		if c := (*calls)[i]; cluster.IsClosed(c.done) {
			*calls = slices.Delete(*calls, i, i+1)
			c.then(false)
		} else {
			i++
		}
	}
}

// onTimeout calls giveUp if a call has not completed within the timeout.
func (p *replica) onTimeout(timeout time.Duration, done <-chan struct{}, giveUp func()) {
	live := p.live
	p.w.After(timeout, func() {
		if p.live == live && !cluster.IsClosed(done) {
			giveUp()
			p.m.Wake()
		}
	})
}

// timeout draws a client's deadline.
func (g *group) timeout() time.Duration {
	long := g.w.Knobs.ElectionTimeout()
	return loop.Between(g.w.Rand, 0, loop.Pick(g.w.Rand, long/20, long, 10*long))
}

// call is one turn of a client. It calls any running replica, member or not, or one that considers itself the leader.
func (r *run) call() {
	g := r.pick()
	p := g.any(func(p *replica) bool { return p.running() && p.live.Status().Role == raft.Leader })
	if p == nil || r.w.Chance(500) {
		p = g.any((*replica).running)
	}
	if p != nil {
		loop.Pick(r.w.Rand, p.write, p.write, p.pipeline, p.session, p.raiseVersion, p.read, p.read, p.read)()
	}
}

// newCommand returns a command of the highest version that the replica may propose.
func (p *replica) newCommand() command {
	r := runs.Of(p.w)
	r.commands++
	return command{id: r.commands, version: p.live.CommandVersion()}
}

func (p *replica) padding() int { return p.w.Rand.IntN(1 + min(500, p.w.Knobs.ValueBytes)) }

// propose submits a proposal with submit, and calls then with its outcome.
func (p *replica) propose(proposal *host.Proposal, submit func(*host.Proposal) error, then func(raft.Index, error)) {
	if err := submit(proposal); err != nil {
		then(0, err)
		return
	}
	live := p.live
	if p.w.Chance(800) { // the rest check that every call completes without a timeout
		p.onTimeout(p.timeout(), proposal.Done(), func() { live.Abandon(proposal) })
	}
	p.await(proposal.Done(), func(died bool) {
		if died {
			then(0, host.ErrUnknownOutcome)
			return
		}
		then(live.Outcome(proposal))
	})
}

func (p *replica) write() { p.writeThen(p.newCommand(), p.live.Propose, func(error) {}) }

func (p *replica) writeThen(c command, submit func(*host.Proposal) error, then func(error)) {
	proposal := c.proposal(host.HeaderBytes, p.padding())
	p.propose(proposal, submit, func(_ raft.Index, err error) {
		p.logf("command %d ends: %v", c.id, err)
		p.checkOutcome(c, *proposal.Owner.(*int), err)
		then(err)
	})
}

// pipeline proposes commands that must be applied in order, without a gap.
func (p *replica) pipeline() {
	order, live, last := new(host.Order), p.live, uint64(0)
	submit := func(proposal *host.Proposal) error {
		return live.ProposeInOrder(order, proposal, func() bool { return false })
	}
	at := time.Duration(0)
	for range 2 + p.w.Rand.IntN(12) {
		at += loop.Between(p.w.Rand, 0, loop.Pick(p.w.Rand, 0, 0, p.w.Knobs.Heartbeat()))
		p.w.After(at, func() {
			if p.live == live {
				c := p.newCommand()
				c.after, last = last, c.id
				p.writeThen(c, submit, func(error) {})
			}
		})
	}
}

// session registers a session, and proposes one command in it at several replicas, whatever its outcome is.
func (p *replica) session() {
	c, registration := p.newCommand(), &host.Proposal{}
	session := host.RandomSessionID(p.w.Rand.Uint64())
	registration.RegisterSession(session, host.SessionLimits{})
	p.propose(registration, p.live.Propose, func(_ raft.Index, err error) {
		if err == nil {
			p.retry(c, host.SessionCommand{Session: session, Serial: 1, Wanted: 1}, 3)
		}
	})
}

func (g *group) retry(c command, in host.SessionCommand, tries int) {
	g.w.After(g.timeout()/4, func() {
		p := g.any((*replica).running)
		if p == nil || tries == 0 {
			return
		}
		proposal := c.proposal(host.SessionHeaderBytes, 0)
		proposal.InSession(in)
		p.propose(proposal, p.live.Propose, func(_ raft.Index, err error) {
			position := *proposal.Owner.(*int)
			if response, kept, again := proposal.Response(); again && kept {
				n, _ := binary.Uvarint(response)
				position = int(n)
			}
			if errors.Is(err, host.ErrSessionExpired) { // no session of these groups is ended or evicted
				g.w.Fail("Session", "n%d reports that the live session %d has expired", p.m.ID, in.Session)
			}
			if err == nil { // a rejection says nothing about the other attempts
				p.checkOutcome(c, position, nil)
			}
			g.retry(c, in, tries-1)
		})
	})
}

// raiseVersion enables commands of version 2 if all members support it, as balsa.Node.Propose does.
func (p *replica) raiseVersion() {
	if len(p.where(func(o *replica) bool { return (o == p || o.wanted()) && o.maxVersion < 2 })) > 0 {
		return
	}
	p.version = 2
	proposal := &host.Proposal{}
	proposal.SetCommandVersion(2)
	p.propose(proposal, p.live.Propose, func(_ raft.Index, err error) { p.logf("version 2 is proposed: %v", err) })
}

func (p *replica) read() { p.readThen(func(error) {}) }

// readThen checks that a read sees every command that was applied anywhere before it started.
func (p *replica) readThen(then func(error)) {
	level, minCount, machine := loop.Pick(p.w.Rand, host.Linearizable, host.Lease), len(p.applied), p.machine
	read, err := p.live.Read(level)
	if err != nil {
		then(err)
		return
	}
	p.await(read.Done(), func(died bool) {
		err := errDied
		if !died {
			_, err = read.Index()
		}
		if err == nil && machine.count < minCount {
			p.violates("Read Freshness", "a %v read sees %d of %d commands", level, machine.count, minCount)
		}
		then(err)
	})
}

var errDied = errors.New("the process has died")
