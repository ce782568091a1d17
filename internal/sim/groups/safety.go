package groups

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// observations records what all replicas of a group have done. It outlives every crash: if a command that was applied
// anywhere is lost, the next one takes its position, which checkApplied detects.
type observations struct {
	applied   []appliedCommand
	position  map[uint64]int  // in applied, from 1, by the command's ID
	rejected  map[uint64]bool // commands that ended with host.ErrNotCommitted
	leaders   map[raft.Term]*host.Group
	ballots   map[ballot]raft.NodeID
	campaigns map[ballot]logEnd // by candidate

	compacted     raft.Index // the last entry that any replica has dropped from its log
	versionIsUsed bool       // a command of version 2 has been applied
}

type appliedCommand struct {
	state
	id uint64
}

type ballot struct {
	voter raft.NodeID
	term  raft.Term
}

func newObservations() observations {
	return observations{
		position: map[uint64]int{}, rejected: map[uint64]bool{},
		leaders: map[raft.Term]*host.Group{}, ballots: map[ballot]raft.NodeID{}, campaigns: map[ballot]logEnd{},
	}
}

// after returns the state after a number of commands.
func (h *observations) after(count int) state {
	if count == 0 {
		return state{}
	}
	return h.applied[count-1].state
}

// logEnd is the last entry of a log.
type logEnd struct {
	term  raft.Term
	index raft.Index
}

// before reports whether a log is less up to date than another (thesis §3.6.1).
func (e logEnd) before(o logEnd) bool {
	return e.term < o.term || e.term == o.term && e.index < o.index
}

func later(a, b logEnd) logEnd {
	if a.before(b) {
		return b
	}
	return a
}

// replicaFacts is the state that the checks track for one replica.
type replicaFacts struct {
	appliedIndex raft.Index // the highest since it last lost its state
	maxCount     int        // the most commands that its state machine has had since it was last removed
	saved        logEnd     // durable in its WAL
	saving       *logEnd    // passed to the WAL but not known to be durable, or nil
	lostEnd      logEnd     // the end of the log that it lost to corruption, until it has caught up
	maxAcked     logEnd     // an upper bound on what it has ever acknowledged

	joined         bool   // Host.Join has succeeded since the last removal
	removing       bool   // Host.Remove has been called, and has not returned nil
	removedAt      uint64 // run.commands + 1 at its last removal; 0 once it has applied a later command
	removedEnd     logEnd // maxAcked at its last removal
	statelessSince time.Duration
	leadsSince     time.Duration // without state
	mustBeEmpty    bool          // it was removed, and has not been joined since
}

// hasState reports whether the replica can reach the group's state without a snapshot from another one.
func (p *replica) hasState() bool {
	return p.kind < keepsAlone || p.appliedIndex >= p.compacted && !p.m.Disk.Rotten
}

// mayMissLog reports whether the replica may be missing entries that it had before it was removed or corrupted.
func (p *replica) mayMissLog() bool { return p.removedAt > 0 || p.m.Disk.Rotten }

// recordCount records that the state machine has applied count commands.
func (p *replica) recordCount(count int) {
	p.maxCount = max(p.maxCount, count)
	// A command that was created after the removal is later in the log than anything acknowledged before it.
	if count > 0 && count <= len(p.applied) && p.applied[count-1].id >= p.removedAt {
		p.removedAt = 0
	}
}

// checkApplied checks that a command leads to the same state on all replicas, and may be applied at all.
func (p *replica) checkApplied(s state, c command) {
	got := appliedCommand{s, c.id}
	if c.version > p.maxVersion {
		p.violates("State Machine Safety", "it supports version %d, but applies version %d", p.maxVersion, c.version)
	}
	if s.count <= len(p.applied) {
		if want := p.applied[s.count-1]; want != got {
			p.violates("State Machine Safety", "it applies %+v, and another replica has applied %+v", got, want)
		}
		return
	}
	switch {
	case p.position[c.id] > 0:
		p.violates("Exactly Once", "it applies command %d a second time, as entry %d", c.id, s.index)
	case p.rejected[c.id]:
		p.violates("Outcome", "it applies command %d, which was rejected", c.id)
	case c.after != 0 && p.position[c.after] == 0:
		p.violates("Outcome", "it applies command %d of a pipeline before command %d", c.id, c.after)
	}
	p.applied, p.position[c.id] = append(p.applied, got), s.count
	p.versionIsUsed = p.versionIsUsed || c.version > 1
}

// checkOutcome checks the outcome of a command that is returned to a client.
func (p *replica) checkOutcome(c command, position int, err error) {
	switch applied := p.position[c.id]; {
	case err == nil && (applied == 0 || position != applied):
		p.violates("Outcome", "command %d has position %d, and its result is %d", c.id, applied, position)
	case errors.Is(err, host.ErrNotCommitted):
		if p.rejected[c.id] = true; applied > 0 {
			p.violates("Outcome", "command %d was applied, and is rejected: %v", c.id, err)
		}
	case err != nil && !errors.Is(err, host.ErrUnknownOutcome):
		p.violates("Outcome", "command %d ends with none of the three outcomes: %v", c.id, err)
	}
}

// Event checks an event from the Raft core of an additional group.
func Event(m *cluster.Member, id raft.GroupID, e raft.Event) {
	p := runs.Of(m.W).group(id).on(m.ID)
	p.logf("%v", e)
	switch e.Kind {
	case raft.EventLeader:
		if other := p.leaders[e.Term]; other != nil && other != p.live {
			p.violates("Election Safety", "it is the second leader of term %d", e.Term)
		}
		p.leaders[e.Term] = p.live
		last := p.after(len(p.applied))
		if end := p.logEnd(); e.Term > last.term && end.before(logEnd{last.term, last.index}) && p.isLatest(e.Term) {
			p.violates("Leader Completeness", "it leads term %d with a log up to %+v, and %+v was applied",
				e.Term, end, last)
		}
	case raft.EventTransfer:
		p.checkTransfer(p.on(e.Node))
	}
}

// isLatest reports whether no later term has had a leader, which may have committed more.
func (g *group) isLatest(term raft.Term) bool {
	for t := range g.leaders {
		if t > term {
			return false
		}
	}
	return true
}

func (p *replica) logEnd() logEnd {
	s := p.live.Status()
	return logEnd{s.LastTerm, s.LastIndex}
}

// Sent checks a message of any group.
func Sent(from *cluster.Member, to raft.NodeID, id raft.GroupID, msg raft.Message) {
	r := runs.Of(from.W)
	if m, ok := msg.(raft.RequestVote); ok && !m.PreVote && !m.Transfer {
		r.checkElection(from, id, m.Term)
	}
	g := r.group(id)
	if g == nil {
		return
	}
	p := g.on(from.ID)
	switch m := msg.(type) {
	case raft.RequestVote:
		if !m.PreVote {
			g.campaigns[ballot{from.ID, m.Term}] = logEnd{m.LastLogTerm, m.LastLogIndex}
			p.checkVote(m.Term, from.ID)
		}
	case raft.RequestVoteReply:
		if m.VoteGranted && !m.PreVote {
			p.checkVote(m.Term, to)
		}
	case raft.InstallSnapshot:
		o := g.on(to)
		o.maxAcked = later(o.maxAcked, logEnd{m.LastIncludedTerm, m.LastIncludedIndex})
	}
}

func (p *replica) checkVote(term raft.Term, candidate raft.NodeID) {
	b := ballot{p.m.ID, term}
	if previous, voted := p.ballots[b]; voted && previous != candidate {
		p.violates("Vote Once", "it votes for n%d and for n%d in term %d", previous, candidate, term)
	}
	if end := p.campaigns[ballot{candidate, term}]; end.before(p.lostEnd) {
		p.violates("Leader Completeness", "it had a log up to %+v, and votes for one up to %+v", p.lostEnd, end)
	}
	p.ballots[b] = candidate
}

// Saving is called twice for each write of a host's WAL. Before the write it checks the configurations in it, and
// records how far the replica may acknowledge. Once the write is durable, it records how far the log must survive a
// crash.
func Saving(m *cluster.Member, s *wal.Save, durable bool) {
	g := runs.Of(m.W).group(s.Group)
	if g == nil { // a host-level record
		return
	}
	p := g.on(m.ID)
	g.compacted = max(g.compacted, max(s.First, 1)-1)
	// end is where the log ends after the save. One without entries changes that only if it resets the log.
	end := logEnd{s.BaseTerm, s.First - 1}
	if n := len(s.Entries); n > 0 {
		end = logEnd{s.Entries[n-1].Term, s.Entries[n-1].Index}
	} else if !s.Reset {
		return
	}
	if durable {
		p.saved, p.saving = end, nil
		p.countSave()
		return
	}
	// The log has caught up with the one that the replica has lost.
	if !end.before(p.lostEnd) {
		p.lostEnd = logEnd{}
	}
	p.saving, p.maxAcked = &end, later(p.maxAcked, end)
	for i := range s.Entries {
		if e := &s.Entries[i]; e.Type == raft.EntryConfiguration && g.leaders[e.Term] == p.live {
			p.checkPromotions(e)
		}
	}
}

// checkPromotions checks that the members that a new configuration makes voters are able to apply the log.
func (p *replica) checkPromotions(e *raft.Entry) {
	c, err := raft.DecodeConfiguration(e.Data)
	if err != nil {
		p.violates("Members", "entry %d: %v", e.Index, err)
	}
	for _, m := range c.Members {
		o := p.on(m.ID)
		promoted := c.Joint() && m.Suffrage == raft.Voter && m.Old != raft.Voter
		if !promoted || o.suffrageIn(p.target) != raft.Voter || o.suffrageIn(p.members) == raft.Voter {
			continue
		}
		if o.maxCount < p.moveStart || o.maxVersion < p.version {
			p.violates("Members", "it promotes n%d, which has applied %d of %d commands and knows version %d of %d",
				m.ID, o.maxCount, p.moveStart, o.maxVersion, p.version)
		}
	}
}

// beforeRemoval records that the replica's data is about to be deleted.
func (p *replica) beforeRemoval() {
	p.joined, p.removing, p.removedAt, p.removedEnd = false, true, runs.Of(p.w).commands+1, p.maxAcked
	p.appliedIndex, p.maxCount, p.saved, p.saving = 0, 0, logEnd{}, nil
}

// checkRemoved checks that none of the group's data is left on the host.
func (p *replica) checkRemoved() {
	p.mustBeEmpty = true
	if slices.Contains(p.m.Host.Stored(), p.id) {
		p.violates("Room", "it was removed, and the host still lists it")
	}
	names, _ := p.m.Disk.FS.KillClone().List(cluster.SnapshotsDir)
	for _, name := range names {
		if strings.HasPrefix(name, fmt.Sprintf("snap-%016x-", uint64(p.id))) && !strings.Contains(name, ".") {
			p.violates("Room", "it was removed, and the host still has %s", name)
		}
	}
}

// checkJoined checks that a replica starts with what was durable, and with nothing that was removed.
func (p *replica) checkJoined() {
	end := p.logEnd()
	switch {
	case p.mustBeEmpty && end.index > 0:
		p.violates("Recovery", "it was removed, and starts with a log up to %+v", end)
	case end.before(p.saved) && p.saving == nil && p.m.Disk.Rotten && p.live.Status().Repair != nil:
		p.lostEnd = later(p.lostEnd, p.saved)
	case end.before(p.saved) && p.saving == nil:
		p.violates("Recovery", "it starts with a log up to %+v, and had synced up to %+v", end, p.saved)
	}
	p.joined, p.mustBeEmpty, p.saved, p.saving, p.statelessSince, p.leadsSince = true, false, end, nil, 0, 0
}
