package host

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/wal"
	"github.com/balsa-raft/balsa/wire"
)

// A member that has lost entries gets them from the leader. Without one, it asks every peer, and its own old WALs, for
// the entries after its last one (raft/repair.go). A peer without a leader sends a request in return, because it may be
// the only one that can be elected, and be missing entries that only the others have.
//
// A request is an InstallSnapshotReply, which 0.1.0 and 0.2.0 ignore. It has the last entry's term, its index plus
// fetchIndex, and the core's epoch as its offset. The offset of a request that is sent in return is zero.
const (
	fetchIndex raft.Index = 1 << 63
	// fetchNothing is the index in a request that needs only the leader's last entry.
	fetchNothing = raft.UnknownIndex - 1
	// fetchBytes is the approximate size of a response.
	fetchBytes = 1 << 20
	// stuckTimeouts is the number of election timeouts between two warnings that a repair has not completed.
	stuckTimeouts = 30
)

func isFetch(m raft.InstallSnapshotReply) bool {
	return m.LastIncludedIndex-fetchIndex < raft.UnknownIndex
}

// fetch is the repair of a group that has started with entries missing from its log.
type fetch struct {
	err     atomic.Pointer[error]                // describes the repair, until the tombstone is removed
	members atomic.Pointer[raft.ConfigurationAt] // the lost log's configuration, until the log has caught up

	// Owned by the shard.
	active bool
	lost   raft.Former
	epoch  uint64
	ticks  int
	target raft.Index // the log's last entry when it had caught up; zero until then

	applied raft.Index // the state machine's applied index, until the core knows that it is committed
	stalled int        // ticks that this member has spent as leader meanwhile
}

// startFetch starts the repair of a group that is being joined.
func (g *Group) startFetch(s raft.LogState, epoch uint64) error {
	lost := fmt.Errorf("the log of group %d ends with entry %d, but had entries up to %d",
		datadir.PublicID(g.id), s.Last, s.Former.LastIndex)
	if s.Former.LastIndex == raft.UnknownIndex {
		lost = fmt.Errorf("the log of group %d may have lost entries after %d", datadir.PublicID(g.id), s.Last)
	}
	if !s.IsOutgrown() && len(s.Former.Members.Members) > 0 && g.host.isAlone(s.Former.Members) {
		return errLastCopy(lost)
	}
	err := errorf("%w: %w; fetching them from the other members", ErrCorrupt, lost)
	g.fetch.err.Store(&err)
	g.fetch.active, g.fetch.lost, g.fetch.epoch, g.fetch.applied = true, s.Former, epoch, g.onApplier.resumeIndex
	if len(s.Former.Members.Members) > 0 {
		g.fetch.members.Store(&raft.ConfigurationAt{Configuration: s.Former.Members})
	}
	g.host.repairs.setPending(g.id, true)
	return nil
}

// knownMembers returns the configuration by which peers are admitted. The remains of a corrupt log may record outdated
// incarnations, and would reject every peer that can repair it.
func (g *Group) knownMembers() *raft.ConfigurationAt {
	return cmp.Or(g.fetch.members.Load(), g.configuration.Load())
}

// dropLostMembers returns to admitting peers by the log's configuration once it has caught up. Called by the shard.
func (g *shardSide) dropLostMembers() {
	if g.fetch.members.Load() != nil && !g.raft.LacksFormer() {
		g.fetch.members.Store(nil)
		g.recheck()
	}
}

// withLostMembers adds the members of the lost log, which the remaining log may not have.
func (g *Group) withLostMembers(members []raft.Member) []raft.Member {
	if !g.fetch.active || g.Err() != nil {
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

// tickFetch requests entries, and completes the repair once they are durable. Called by the shard.
func (g *shardSide) tickFetch() {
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
		f.target = s.LastIndex
	}
	// The tombstone also has the term and vote, until the WAL has them.
	if s.DurableIndex < f.target || h.log.Group(g.id).LastIndex < f.target {
		return
	}
	f.active = false
	h.followMembers(g.Group, s.Configuration.Members)
	h.repairs.addCaughtUp(g.Group)
	h.preparer.wake()
}

// tickAhead makes a repaired leader transfer leadership if it cannot commit. Its state machine is ahead of its commit
// index, so it has no snapshot to send, and the members that need one may be needed for the quorum.
func (g *shardSide) tickAhead() {
	if f := &g.fetch; g.status.CommitIndex >= f.applied {
		f.applied, f.stalled = 0, 0
	} else if g.raft.Leader() == g.host.config.ID {
		f.stalled++
	}
	g.reportMachine()
}

func (g *shardSide) askPeers() {
	f := &g.fetch
	if f.ticks++; f.ticks%(stuckTimeouts*g.raft.ElectionTicks()) == 0 {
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

func (g *shardSide) warnOfRepair() {
	advice := `start the other members; if all are running, none has the lost entries: run "balsa recover plan"`
	if g.raft.Leader() != 0 {
		advice = "wait until it has caught up; if it makes no progress, restart the leader"
	}
	g.host.logger.Warn("repair has not completed", "group", uint64(g.id), "error", g.repairError(), "advice", advice)
}

func (g *shardSide) askForEntries(peer raft.NodeID) {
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
		g.host.shard.send(g.Group, raft.Envelope{To: peer, Message: m})
	}
}

// serveFetch passes a request on to the sender. Called by the shard, because only the core knows its last entry.
func (g *shardSide) serveFetch(peer raft.NodeID, m raft.InstallSnapshotReply) {
	r := raft.Repair{Epoch: m.Offset, PrevLogIndex: m.LastIncludedIndex - fetchIndex, PrevLogTerm: m.Term}
	r.LedTerm, r.LedIndex = g.raft.Led()
	g.host.sender.inbox.Put(sendWork{group: g.Group, peer: peer, respond: &r}, messageBytes(m), receiveBytesMax)
	if m.Offset != 0 && !g.fetch.active && g.raft.Leader() == 0 && g.raft.TakesPart() && g.status.LastIndex > 0 {
		g.askForEntries(peer)
	}
}

// handleFetched passes a response to the core, and asks the same peer for more if it extended the log.
func (s *Shard) handleFetched(g *Group, peer raft.NodeID, m raft.Repair) {
	before := g.onShard.raft.Status().LastIndex
	s.deliver(g, peer, m)
	if g.onShard.raft.Status().LastIndex > before {
		g.onShard.askForEntries(peer)
	}
}

// respond completes a response with the entries that this member can read, and sends it.
func (s *Sender) respond(g *Group, peer raft.NodeID, r raft.Repair) {
	h := s.host
	if h.Err() != nil || g.Err() != nil {
		return
	}
	r.Entries = entriesAfter(h.log, h.log.Group(g.id), r)
	for _, old := range s.oldLogs(g) {
		if len(r.Entries) == 0 {
			r.Entries = entriesAfter(old, old.Group(g.id).Recovered, r)
		}
	}
	switch {
	case len(r.Entries) == 0 && r.LedTerm == 0:
	case peer == h.config.ID:
		s.filterFetched(g, peer, r)
	default:
		h.transport.Send(peer, wire.Packet{Group: g.id, Message: r})
	}
}

// entriesAfter returns the entries after r.PrevLogIndex, if the log has that entry with term r.PrevLogTerm.
func entriesAfter(source directory.EntrySource, log wal.Recovered, r raft.Repair) []raft.Entry {
	if term, ok := log.Term(r.PrevLogIndex); !ok || term != r.PrevLogTerm || r.PrevLogIndex == log.LastIndex {
		return nil
	}
	r.Entries, _ = source.Entries(log.Group, r.PrevLogIndex+1, log.LastIndex, fetchBytes)
	return matchingPrefix(log, r) // the writer may have superseded them, and their predecessor, meanwhile
}

// matchingPrefix returns the entries of r before the first one whose term conflicts with log.
func matchingPrefix(log wal.Recovered, r raft.Repair) []raft.Entry {
	for i, e := range r.Entries {
		if term, ok := log.Term(e.Index); ok && term != e.Term {
			return r.Entries[:i]
		}
	}
	return r.Entries
}

// filterFetched passes a response to the shard, without entries that the lost log had superseded. Only a leader could
// truncate those again.
func (s *Sender) filterFetched(g *Group, peer raft.NodeID, r raft.Repair) {
	var best wal.Recovered
	for _, old := range s.oldLogs(g) {
		log := old.Group(g.id).Recovered
		is, was := directory.LogState(log).LastTerm(), directory.LogState(best).LastTerm()
		if is > was || is == was && log.LastIndex > best.LastIndex {
			best = log
		}
	}
	r.Entries = matchingPrefix(best, r)
	s.host.shard.inbox.Put(input{kind: inputMessage, group: g, from: peer, message: r}, messageBytes(r), inboxBytesMax)
}

// oldLogs returns the old WALs, the newest first, while a group is being repaired.
func (s *Sender) oldLogs(g *Group) (logs []*wal.Salvaged) {
	h := s.host
	if g.fetch.err.Load() == nil || g.leader.Load() != 0 {
		return nil
	}
	if s.salvaged == nil {
		s.salvaged = map[[2]string]*wal.Salvaged{}
	}
	dirs, _, _ := directory.OldWALs(h.config.FS, h.config.Dir)
	for _, dir := range slices.Backward(append(dirs, h.asideDir(g.id))) {
		sources := []string{dir}
		// If the WAL's disk was mounted late, only the summary is here, and a later repair has found the segments.
		if names, _ := h.config.FS.List(dir); len(names) == 1 {
			sources = dirs
		}
		for _, from := range sources {
			key := [2]string{dir, from}
			if s.salvaged[key] == nil { // after an error it is retried with the next request
				s.salvaged[key], _ = wal.Salvage(h.config.FS, from, h.oldWALOptions(dir))
			}
			if old := s.salvaged[key]; old != nil && old.Summarized {
				logs = append(logs, old)
			}
		}
	}
	return logs
}

// finishFetches drops the tombstones of groups that have caught up. Called by the preparer.
func (h *Host) finishFetches() {
	h.repairs.mu.Lock()
	groups := h.repairs.caughtUp
	h.repairs.caughtUp = nil
	h.repairs.mu.Unlock()
	for _, g := range groups {
		h.repairs.files.Lock()
		if g.Err() == nil { // otherwise Remove may have written another tombstone
			h.dropTombstone(g.id)
		}
		h.repairs.files.Unlock()
		if g.Err() == nil && h.repairs.isPending(g.id) { // the disk has failed; Rest retries
			h.repairs.addCaughtUp(g)
			continue
		}
		g.fetch.err.Store(nil)
		h.logger.Info("repaired the log from the other members", "group", uint64(g.id))
		g.notify(NoticeRepair, 0, g.repairError())
	}
}

// endRepair removes what was kept for the repair of a group.
func (h *Host) endRepair(id raft.GroupID) {
	if !h.repairs.isPending(id) {
		return
	}
	h.dropAside(id)
	if h.repairs.setPending(id, false) == 0 {
		h.pruneOldWALs()
		h.sender.inbox.Put(sendWork{repaired: true}, 0, 0)
	}
}
