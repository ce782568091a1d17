package host

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/resume"
	"github.com/balsa-raft/balsa/raft"
)

// A member that has lost entries gets them from the leader. Without one, it asks every peer, and its own old WALs, for
// the entries after its last one (raft/repair.go). A peer without a leader sends a request in return, because it may be
// the only one that can be elected, and be missing entries that only the others have.
//
// A request is an InstallSnapshotReply. It has the last entry's term, its index plus fetchIndex, and the core's epoch
// as its offset. The offset of a request that is sent in return is zero.
const (
	fetchIndex raft.Index = 1 << 63
	// fetchNothing is the index in a request that needs only the leader's last entry.
	fetchNothing = raft.UnknownIndex - 1
	// requestsBytesMax bounds the requests that wait for the sender. Further ones are dropped, and repeated.
	requestsBytesMax = 8 << 20
	// transitTimeouts is the number of election timeouts after which a response counts as lost.
	transitTimeouts = 8
	// stuckTimeouts is the number of election timeouts between two warnings that a repair has not completed.
	stuckTimeouts = 30
)

func isFetch(m raft.InstallSnapshotReply) bool {
	return m.LastIncludedIndex-fetchIndex < raft.UnknownIndex
}

// fetch is the repair of a group that has started with entries missing from its log.
type fetch struct {
	active bool
	lost   raft.Former
	epoch  uint64
	ticks  int
	target raft.Index // the log's last entry when it had caught up; zero until then

	applied raft.Index // the state machine's applied index, until the core knows that it is committed
	stalled int        // ticks that this member has spent as leader meanwhile
}

// startFetch starts the repair of a group that is being joined. applied is the state machine's applied index.
func (g *shardGroup) startFetch(s raft.LogState, epoch uint64, applied raft.Index) error {
	lost, err := g.host.repairs.StartFetch(g.id, s)
	if err != nil {
		return err
	}
	err = errorf("%w: %w; fetching them from the other members", ErrCorrupt, lost)
	if g.host.config.Resume.Floor != nil && g.host.repairs.Found() == 0 {
		err = resume.ErrCatchingUp
	}
	g.shared.repairErr.Store(&err)
	g.fetch = fetch{active: true, lost: s.Former, epoch: epoch, applied: applied}
	if len(s.Former.Members.Members) > 0 {
		g.shared.lostMembers.Store(&raft.ConfigurationAt{Configuration: s.Former.Members})
	}
	return nil
}

// dropLostMembers returns to admitting peers by the log's configuration once it has caught up.
func (g *shardGroup) dropLostMembers() {
	if g.shared.lostMembers.Load() != nil && !g.raft.LacksFormer() {
		g.shared.lostMembers.Store(nil)
		g.recheck()
	}
}

// withLostMembers adds the members of the lost log, which the remaining log may not have.
func (g *shardGroup) withLostMembers(members []raft.Member) []raft.Member {
	if !g.fetch.active || g.shared.Err() != nil {
		return members
	}
	all := slices.Clone(g.fetch.lost.Members.Members)
	for _, m := range members {
		if _, known := g.fetch.lost.Members.Member(m.ID); !known {
			all = append(all, m)
		}
	}
	return all
}

// tickFetch requests entries, and completes the repair once they are durable.
func (g *shardGroup) tickFetch() {
	f, h := &g.fetch, g.host
	if f.applied != 0 {
		g.tickAhead()
	}
	if !f.active {
		return
	}
	if g.raft.LacksFormer() {
		g.askPeers()
		return
	}
	s := g.raft.Status()
	if f.target == 0 || f.target > s.LastIndex {
		//mutant:replace s.LastIndex s.DurableIndex repair-ends-at-the-durable-index
		//mutant:replace s.LastIndex s.CommitIndex repair-ends-at-the-commit-index
		f.target = s.LastIndex
	}
	// The tombstone also has the term and vote, until the WAL has them.
	//mutant:false 1 tombstone-dropped-before-durable
	//mutant:false 2 tombstone-dropped-before-log-reset
	if s.DurableIndex < f.target || h.log.Group(g.id).LastIndex < f.target {
		return
	}
	f.active = false
	g.shard.followMembers(g, s.Configuration.Members)
	h.preparer.finishFetch(g.shared)
}

// tickAhead makes a repaired leader transfer leadership if it cannot commit. Its state machine is ahead of its commit
// index, so it has no snapshot to send, and the members that need one may be needed for the quorum.
func (g *shardGroup) tickAhead() {
	if f := &g.fetch; g.shared.status.CommitIndex >= f.applied {
		f.applied, f.stalled = 0, 0
	} else if g.raft.Leader() == g.host.config.ID {
		f.stalled++
	}
	g.reportMachine()
}

func (g *shardGroup) askPeers() {
	f := &g.fetch
	f.ticks++
	if f.ticks%(stuckTimeouts*g.raft.ElectionTicks()) == 0 {
		g.warnOfRepair()
	}
	switch leader := g.raft.Leader(); {
	case f.ticks%(2*g.raft.HeartbeatTicks()) != 0:
	case leader == 0:
		g.askForEntries(g.host.config.ID)
		for _, m := range g.withLostMembers(g.raft.Configuration().Members) {
			if m.ID != g.host.config.ID {
				g.askForEntries(m.ID)
			}
		}
	case f.lost.LastIndex == raft.UnknownIndex:
		g.askForEntries(leader)
	}
}

func (g *shardGroup) warnOfRepair() {
	advice := `start the other members; if all are running, none has the lost entries: run "balsa recover plan"`
	if g.raft.Leader() != 0 {
		advice = "wait until it has caught up; if it makes no progress, restart the leader"
	}
	g.host.logger.Warn("repair has not completed",
		"group", uint64(g.id), "error", g.shared.repairError(), "advice", advice)
}

func (g *shardGroup) askForEntries(peer raft.NodeID) {
	s := g.raft.Status()
	m := raft.InstallSnapshotReply{Term: s.LastTerm, LastIncludedIndex: fetchIndex + s.LastIndex}
	if s.Leader != 0 {
		m.Term, m.LastIncludedIndex = s.Term, fetchIndex+fetchNothing
	}
	if g.fetch.active {
		m.Offset = g.fetch.epoch
	}
	if peer == s.ID {
		g.serveFetch(peer, m)
	} else {
		g.shard.send(g, raft.Envelope{To: peer, Message: m})
	}
}

// servedFetch is a request that this member has responded to.
type servedFetch struct {
	peer    raft.NodeID
	request raft.InstallSnapshotReply
	at      uint64 // Shard.ticks
}

// servedMax bounds the requests that are remembered. An older one is served again.
const servedMax = 16

// isResponseInTransit reports whether a repeated request would only add to a thin link's backlog. That has a time
// limit, because the backlog may be another group's.
func (g *shardGroup) isResponseInTransit(peer raft.NodeID, m raft.InstallSnapshotReply) bool {
	s, limit := g.shard, uint64(transitTimeouts*g.raft.ElectionTicks())
	isSame := func(f servedFetch) bool { return f.peer == peer && f.request == m && s.ticks-f.at < limit }
	return slices.ContainsFunc(g.served, isSame) && s.host.transport.IsBacklogged(peer)
}

// serveFetch passes a request on to the sender. Called by the shard, because only the core knows its last entry.
func (g *shardGroup) serveFetch(peer raft.NodeID, m raft.InstallSnapshotReply) {
	//mutant:false fetch-resent-while-in-transit
	if g.isResponseInTransit(peer, m) {
		return
	}
	g.served = append(g.served[max(0, len(g.served)-servedMax+1):], servedFetch{peer, m, g.shard.ticks})
	r := raft.Repair{Epoch: m.Offset, PrevLogIndex: m.LastIncludedIndex - fetchIndex, PrevLogTerm: m.Term}
	r.LedTerm, r.LedIndex = g.raft.Led()
	g.host.sender.Run(func() { g.shared.respondToFetch(peer, r) }, messageBytes(m), requestsBytesMax)
	isReturnRequest := m.Offset == 0
	if !isReturnRequest && g.mayNeedPeersEntries() {
		g.askForEntries(peer)
	}
}

// mayNeedPeersEntries reports whether this member is intact, and could be elected once it has what the others have
// kept.
func (g *shardGroup) mayNeedPeersEntries() bool {
	if g.fetch.active || g.raft.Leader() != 0 {
		return false
	}
	return g.raft.TakesPart() && g.shared.status.LastIndex > 0
}

// handleFetched passes a response to the core, and asks the same peer for more if it extended the log.
func (s *Shard) handleFetched(g *shardGroup, peer raft.NodeID, m raft.Repair) {
	before := g.raft.Status().LastIndex
	s.deliver(g, peer, m)
	if g.raft.Status().LastIndex > before {
		g.askForEntries(peer)
	}
}
