package host

import (
	"errors"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/trace"
)

func (s *Shard) handleInput(in *input) {
	if in.group == nil {
		s.handleHostInput(in)
		return
	}
	if in.kind == inputJoined {
		s.adopt(in.joined)
	}
	g := s.byHandle[in.group] // nil once it has left
	switch {
	case in.kind == inputLeave: // also if the group has stopped by itself
		g.reverts.RecordCommit()
		s.leave(g)
		return
	case in.group.Err() != nil:
		in.reject(in.group.Err())
		return
	case in.kind == inputDigests: // before activate, which would wake a quiescent group
		g.receiveReport(in.from, in.message.(raft.Digests))
		return
	case g.staysQuiescent(in):
		return
	}
	s.activate(g)
	s.handleGroupInput(g, in)
}

// handleGroupInput handles an input of a group that is running and awake.
func (s *Shard) handleGroupInput(g *shardGroup, in *input) {
	switch in.kind {
	case inputJoined:
		s.joined(g)
	case inputMessage:
		s.receive(g, in)
	case inputProposed:
		g.holdProposed()
	case inputRetry:
		g.hold(in.proposal)
	case inputRead:
		g.startRead(in.read, s.now)
	case inputWaiter:
		g.startWaiter(in.waiter)
	case inputChangeAbandoned:
		in.change.abandon(g)
	case inputConfigured:
		g.configured(*in.configuration)
	case inputIntroduced:
		g.introduced(in.from, in.incarnation)
	case inputRejected:
		g.rejectedByPeer(in.err)
	case inputPersisted:
		g.raft.Persisted(in.seq)
		g.persisted = in.seq
		if s.host.config.Tracer != nil {
			s.host.hop(g.id, trace.Matched, 0, g.raft.Status().DurableIndex)
		}
	case inputApplied:
		//mutant:later 3 reads-checked-before-the-applied-index
		g.applied = in.applied
		g.reportMachine()
		g.raft.Applied(in.applied)
		g.completeReady()
	case inputStateReceived:
		g.restores.recovery = in.snapshot
	case inputRecovered:
		g.applied = in.applied
		g.reportMachine()
		g.completeReady()
	case inputProbed:
		g.finishProbe(in.from, in.message)
	case inputLoaded:
		g.raft.Loaded(in.load, in.entries)
	case inputSnapshotted:
		g.compact(in.compact, in.retention)
	case inputSnapshotSent:
		g.raft.SnapshotSent(in.from)
	case inputFailed:
		g.fail(in.err)
	}
}

func (s *Shard) handleHostInput(in *input) {
	switch in.kind {
	case inputBeat:
		s.handleBeat(in.from, in.message.(raft.Beat))
		return
	case inputUnreachable:
		s.markUnreachable(in.from)
	}
	for _, g := range s.groups {
		switch {
		case g.shared.Err() != nil:
		case in.kind == inputUnreachable && g.quiescence.parked: // tickDetector wakes it if needed
		case in.kind == inputUnreachable:
			s.activate(g)
			g.raft.Unreachable(in.from)
		case in.kind == inputFailed:
			g.fail(in.err)
		}
	}
}

// reject fails the input's call, if it is one, because its group has stopped. Proposals were failed when the group
// stopped.
func (in *input) reject(err error) {
	switch in.kind {
	case inputWaiter:
		in.waiter.complete(err)
	case inputRead:
		in.group.completeReads([]*sharedRead{in.read}, 0, err)
	}
}

// receive handles a peer's message. Forwarded proposals wait for the next batch, and the messages of a repair go to the
// fetch. Any other goes to the core, unless the group drops it, must probe its disk first, or is still starting.
func (s *Shard) receive(g *shardGroup, in *input) {
	if g.withholds(in.message) {
		return
	}
	switch m := in.message.(type) {
	case raft.ForwardProposals:
		g.batcher.put(in.from, m)
		return
	case raft.InstallSnapshotReply:
		g.serveFetch(in.from, m)
		return
	case raft.Repair:
		s.handleFetched(g, in.from, m)
		return
	case raft.TimeoutNow:
		s.host.observeTransfer(m.Term + 1)
	case raft.RequestVote:
		if m.Transfer {
			s.host.observeTransfer(m.Term)
		}
	}
	switch {
	case g.checkDuplicateBootstrap(in.from, in.message) || g.declines(in.message):
	//mutant:false campaign-without-a-probe
	case g.needsProbe(in.from, in.message):
		g.startProbe(in.from, in.message)
	case g.shared.starting.Load():
		g.receiveStarting(in.from, in.message)
	default:
		s.deliver(g, in.from, in.message)
	}
}

func (s *Shard) deliver(g *shardGroup, from raft.NodeID, m raft.Message) {
	awaitsHandshake := g.reverts.RecheckFork(from, m)
	if awaitsHandshake || g.reverts.IsFromDeposedLeader(m) {
		return
	}
	if g.reverts.RevealsLostWrite(from, m) {
		g.stopOnLostWrite(from)
		return
	}
	err := g.raft.Receive(from, m)
	if m, ok := m.(raft.AppendEntries); ok && err == nil {
		g.lag.committed = max(g.lag.committed, m.LeaderCommit)
		if g.shared.timeline != nil && g.raft.Leader() == from {
			g.shared.timeline.Heard(m.Term, m.LeaderCommit)
		}
	}
	_, isInvalid := errors.AsType[*raft.BadMessageError](err) // errors.As would allocate for each message
	switch {
	case isInvalid:
		s.warnIgnored(g, err)
	case err != nil && isIncompleteLeader(err):
		g.stopOnLostWrite(from)
	case err != nil:
		g.fail(err)
	case g.raft.HearsLeader(): // check now: the leader's connection may have broken by the next tick
		g.silentTicks, g.removalReporter = 0, 0
	}
}

// warnEvery is how often ignored messages are reported. A peer that floods this member must not flood its logger,
// too.
const warnEvery = time.Minute

func (s *Shard) warnIgnored(g *shardGroup, err error) {
	if s.now < s.warnAt {
		s.suppressed++
		return
	}
	s.host.logger.Warn("ignored an invalid message", "group", uint64(g.id), "error", err, "leftOut", s.suppressed)
	s.warnAt, s.suppressed = s.now+warnEvery, 0
}
