package host

import (
	"context"
	"log/slog"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/trace"
)

// carryOut starts all work that the core has requested. Disk and network run in parallel (§10.2.1): the core itself
// withholds the messages that must wait for the disk.
func (s *Shard) carryOut(g *shardGroup) {
	if g.isHeld { // a group's designated first leader campaigns as soon as its effects are taken
		return
	}
	if s.host.config.Tracer != nil {
		s.host.hop(g.id, trace.Stepped, 0, 0)
	}
	e := g.raft.Effects()
	if s.host.config.Tracer != nil {
		g.hopEffects(&e)
	}
	//mutant:later 4 election-observed-after-its-messages
	for _, ev := range e.Events { // first, so that the Observer sees an election before the resulting messages
		s.observe(g, ev)
	}
	//mutant:later 3 messages-before-new-members
	g.followMembership(&e) // before the messages: some may be to new members
	g.noteQuiescence(e.Messages)
	g.markCommit()
	for _, m := range e.Messages {
		s.send(g, m)
	}
	//mutant:later log-reported-after-the-appliers-work
	g.reportLog(e.Save)
	g.queueWork(&e)
	//mutant:earlier 2 reads-completed-before-the-log-is-reported
	g.advanceCalls(&e)
	g.publish()
	g.trackHealth(e.Save)
	g.notifyChanges(e.Events)
	//mutant:earlier 3 transfer-completed-before-the-status
	for _, ev := range e.Events { // after publish: the caller of a transfer may read the leader immediately
		g.updateTransfers(ev)
	}
}

// followMembership handles the effects that concern the group's members.
func (g *shardGroup) followMembership(e *raft.Effects) {
	if e.Configuration != nil || g.shared.confirmations.list.Load() != nil {
		g.followConfiguration(e.Configuration)
	}
	g.dropLostMembers()
	if e.Stranger != 0 {
		g.reportedRemoved(e.Stranger)
	}
	if e.Vouch.ID != 0 {
		g.confirmLeader(e.Vouch)
	}
	for _, a := range e.Changes {
		g.handleChangeResponse(a)
	}
}

// queueWork passes effects to the other parts.
func (g *shardGroup) queueWork(e *raft.Effects) {
	g.queueRestores(e)
	for _, peer := range e.Send {
		g.host.sender.SendSnapshot(g.shared.sending, peer)
	}
	if len(e.Apply) > 0 {
		g.reverts.Fingerprint(e.Apply)
		g.host.applier.put(applyWork{group: g.shared, entries: e.Apply, since: g.shard.now})
	}
	if e.Save != nil { // after the applier: Go runs the most recently woken goroutine first
		g.save(e.Save)
	}
	for _, l := range e.Load {
		if l.For == 0 {
			g.host.reader.inbox.Put(loadWork{group: g.shared, load: l}, 0, 0)
		} else {
			g.host.sender.SendEntries(g.shared.sending, l)
		}
	}
}

// advanceCalls handles the core's responses to reads and proposals.
func (g *shardGroup) advanceCalls(e *raft.Effects) {
	for _, r := range e.Reads {
		g.handleReadReady(r)
	}
	for _, r := range e.Refused {
		g.handleRejected(r)
	}
	if len(e.Aborted) > 0 {
		g.handleAborted(e.Aborted)
	}
}

// save passes a save to the writer.
func (g *shardGroup) save(s *raft.Save) {
	bytes := uint64(0)
	for i := range s.Entries {
		bytes += s.Entries[i].Size()
	}
	g.host.appended.Add(bytes) // first, or the preparer could miss these when the writer wakes it
	g.host.lastAppended.Store(uint64(g.id))
	g.host.writer.Put(g.shared, g.id, s, g.savedFirst, int(bytes))
	g.savedFirst = s.First
}

// markCommit records in the timeline when the leader commits. It must come before any message says so.
func (g *shardGroup) markCommit() {
	if g.shared.timeline != nil && g.raft.Leader() == g.host.config.ID {
		g.shared.timeline.Leads(g.raft.Term(), g.raft.Status().CommitIndex)
	}
}

// observe reports an event to the Logger and the Observer.
func (s *Shard) observe(g *shardGroup, e raft.Event) {
	level, attributes := slog.LevelDebug, []any{"group", uint64(g.id)}
	switch e.Kind {
	case raft.EventLeader, raft.EventQuorumLost, raft.EventCandidate, raft.EventTruncated:
		level = slog.LevelInfo
	case raft.EventStalled, raft.EventStallEnded:
		s.logStall(g, e.Kind == raft.EventStalled)
	case raft.EventTransfer:
		if g.health != nil {
			level, attributes = slog.LevelInfo, append(attributes, g.transferAttributes(e.Node)...)
		}
	case raft.EventLostLog:
		g.warnOfLostLog(e)
	case raft.EventFollower:
		if e.Node != 0 {
			level = slog.LevelInfo
		}
	}
	s.host.logger.Log(context.Background(), level, e.Text(), attributes...)
	if s.host.config.Observer != nil {
		s.host.config.Observer.Event(g.id, e)
	}
}

// logStall logs the start and the end of a stall once, although all groups share the WAL and report it.
func (s *Shard) logStall(g *shardGroup, isStalled bool) {
	switch {
	case isStalled == s.isStallLogged:
	case isStalled:
		s.host.logger.Warn("the disk of the WAL is stalled: a write has not finished within an election timeout",
			"dir", s.host.config.Dir, "timeout", (time.Duration(g.raft.ElectionTicks()) * s.tick).String())
	default:
		s.host.logger.Info("the disk of the WAL is no longer stalled", "dir", s.host.config.Dir)
	}
	s.isStallLogged = isStalled
}
