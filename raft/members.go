package raft

import (
	"cmp"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/must"
)

// The configuration in force is the latest one in the log, committed or not (§4.1). If a server adopted a configuration
// only once it is committed or applied, it could help an old majority to elect a leader while the new majority has
// moved on. So a configuration is also undone when its entry is truncated, even if the previous one has been compacted.

// members holds the configurations that may still be in force on this server. For example:
//
//	index            5        8                    12                   15
//	configuration    (1 2 3)  (1 2 3) learners 4,  (1 2 3)->(1 2 4)     (1 2 4)
//	                          to be (1 2 4)
//
// Suppose that the log is compacted up to index 6, and committed up to 13. The list then has all four. The one at 15 is
// in force here. If a new leader truncates that entry, the one at 12 is in force again, so other servers may be using
// either: see mayBeInForce. A compaction up to index 12 drops the first two.
//
// Invariant: configurations is ascending by Index and not empty. Its first element is committed, so a truncation always
// finds one to return to. The others are entries in the log.
type members struct {
	configurations []ConfigurationAt // the last is in force
	// quorum has the voters of the configuration in force. steady caches isSteady. configurationChanged sets both,
	// and Introduce clears steady if there is an incarnation to record.
	quorum quorum
	steady bool
	// incarnations holds the incarnations that the other members have reported in their handshakes. Leaders record them
	// in the configuration: see recordIncarnations. Non-members are not kept, because they may rejoin with another data
	// directory.
	incarnations map[NodeID]uint64
}

func newMembers(configurations []ConfigurationAt) members {
	m := members{configurations: configurations, incarnations: map[NodeID]uint64{}}
	m.quorum = m.inForce().quorum()
	return m
}

// mayBeInForce returns the configurations that may be in force in the cluster: the last that is known to be
// committed, and those after it.
func (m *members) mayBeInForce(commit Index) []ConfigurationAt {
	i := len(m.configurations) - 1
	//mutant:false 2 uncommitted-configuration-is-final
	for i > 0 && m.configurations[i].Index > commit {
		i--
	}
	return m.configurations[i:]
}

func (m *members) inForce() ConfigurationAt { return m.configurations[len(m.configurations)-1] }

// Configuration returns the configuration in force. It must not be changed.
func (r *Raft) Configuration() ConfigurationAt { return r.members.inForce() }

// append appends entries to the log. Configurations among them take effect immediately.
func (r *Raft) append(es ...Entry) {
	r.log.append(es...)
	r.clearLostLogIfReached()
	for i := range es {
		if es[i].Type == EntryConfiguration {
			c, err := DecodeConfiguration(es[i].Data)
			must.Be1(err == nil, "configuration entry %d is valid: created here or checked on receipt", es[i].Index)
			at := ConfigurationAt{Index: es[i].Index, Configuration: c}
			r.members.configurations = append(r.members.configurations, at)
			r.configurationChanged()
		}
	}
}

// undoConfigurations reverts the configurations at index i and later, which are being truncated.
func (r *Raft) undoConfigurations(i Index) {
	h := r.members.configurations
	n := len(h)
	//mutant:boundary 2 first-truncated-configuration-stays
	for n > 1 && h[n-1].Index >= i {
		n--
	}
	if n < len(h) {
		r.members.configurations = h[:n:n]
		r.configurationChanged()
	}
}

// compactConfigurations discards the configurations that can never take effect again: all before the last one at or
// below index i. They are committed.
func (r *Raft) compactConfigurations(i Index) {
	h := r.members.configurations
	//mutant:true 2 compaction-drops-a-needed-configuration
	for len(h) > 1 && h[1].Index <= i {
		h = h[1:]
	}
	r.members.configurations = h
}

// resetConfigurations replaces the configurations with that of a snapshot.
func (r *Raft) resetConfigurations(c ConfigurationAt) {
	r.members.configurations = []ConfigurationAt{c.orFirst(r.config.Configuration)}
	// The incarnations known here may be older than the snapshot: a member may since have left and rejoined with an
	// empty disk. A leader that recorded the old incarnation would lock the member out.
	//mutant:skip incarnations-survive-a-snapshot
	r.members.incarnations = nil
	r.configurationChanged()
}

// configurationChanged updates all state that derives from the configuration in force.
func (r *Raft) configurationChanged() {
	c := r.members.inForce()
	known := map[NodeID]uint64{}
	for _, m := range c.Members {
		// With UnsafeRejoin an outdated incarnation would overwrite the recorded one.
		//mutant:true outdated-incarnation-recorded
		if !r.config.UnsafeRejoin || m.Incarnation == 0 {
			known[m.ID] = r.members.incarnations[m.ID]
		}
	}
	r.members.incarnations = known
	//mutant:skip quorum-of-the-previous-configuration
	r.members.quorum, r.members.steady = c.quorum(), r.isSteady()
	r.effects.Configuration = &c
	r.inflow.learnIncarnations(c.Configuration)
	r.event(EventConfiguration, 0, c.Index)
	if r.role == Leader {
		r.syncPeers()
		r.advanceCommitIndex() // the new quorum may already have entries that the old one does not
		r.confirmReads()       // and it may be this server alone, in which case no response will arrive
	}
}

// syncPeers sets r.peers to the other members of the configuration in force. A removed member stays a peer until it has
// been notified or a timeout expires. Otherwise it would never learn of its removal (§4.2.3).
func (r *Raft) syncPeers() {
	c := r.members.inForce()
	r.peers = slices.DeleteFunc(r.peers, func(p *peer) bool {
		_, member := c.Member(p.id)
		if !member && p.removedBy == 0 {
			p.removedBy, p.removedSince = c.Index, r.ticks
		}
		//mutant:false re-added-member-keeps-its-progress
		return member && p.removedBy != 0 // re-added, perhaps with an empty disk: its old progress is invalid
	})
	for _, m := range c.Members {
		if m.ID != r.config.ID && r.peer(m.ID) == nil {
			r.peers = append(r.peers, newPeer(m.ID, r.log.last+1, r.ticks))
		}
	}
	slices.SortFunc(r.peers, func(p, q *peer) int { return cmp.Compare(p.id, q.id) })
}

// dropRemovedPeers stops replicating to removed members once they know of their removal, or after a timeout.
func (r *Raft) dropRemovedPeers() {
	r.peers = slices.DeleteFunc(r.peers, func(p *peer) bool {
		notified := p.matchIndex >= p.removedBy && p.commitSent >= p.removedBy
		late := r.ticks-p.removedSince > uint64(removedPeerTimeouts*r.config.ElectionTicks) || p.nextIndex < r.log.first
		return p.removedBy != 0 && (notified || late)
	})
}

// removedPeerTimeouts is how many election timeouts the leader spends trying to notify a removed member.
const removedPeerTimeouts = 5

// mayStand reports whether this server may campaign: it is a voter, or was one until a configuration that is not yet
// known to be committed. Perhaps no other log has that configuration, and then no other server can be elected (§4.2.2,
// figure 4.6).
//
// A server that is behind its lost log position may not campaign, because it must not vote for such a log, not even its
// own (rejoin.go).
func (r *Raft) mayStand() bool {
	//mutant:true 1 campaign-with-a-lost-log
	//mutant:true 2 campaign-by-a-non-voter
	return !r.isBehindLostLog() && r.isListedAs(func(m Member) bool { return m.Suffrage == Voter || m.Old == Voter })
}

// mayVote reports whether this server may grant votes: it is a voter or learner in a configuration that may be in
// force.
//
// This differs from §4.2.1, where servers vote regardless of their configuration, because a new voter may not know yet
// that it is one. Here a server becomes a voter only when its log has the configuration that lists it as a learner with
// its current incarnation. Before that, it could be a server that has lost its disk and received part of its log again.
// It could vote twice in a term, or help to elect a server that the current members have removed.
func (r *Raft) mayVote() bool { return r.config.UnsafeRejoin || r.isMember() }

// isMember reports whether this server, with its current data directory, may be a member. A server that has lost its
// log (rejoin.go) goes by the configuration of that log, because the entries that it has received again are older.
func (r *Raft) isMember() bool {
	if c := r.lostLog.Members; len(c.Members) > 0 {
		m, ok := c.Member(r.config.ID)
		//mutant:true 1 lost-log-of-a-non-member-votes
		//mutant:true 2 lost-log-of-another-directory-votes
		return ok && r.isSelf(m) // according to the previous log
	}
	return r.members.steady || r.isListedAs(func(Member) bool { return true })
}

// isListedAs reports whether a configuration that may be in force lists this server as a member that satisfies as.
func (r *Raft) isListedAs(as func(Member) bool) bool {
	return slices.ContainsFunc(r.members.mayBeInForce(r.commitIndex), func(c ConfigurationAt) bool {
		m, ok := c.Member(r.config.ID)
		//mutant:true 2 another-directory-takes-part
		return ok && r.isSelf(m) && as(m)
	})
}

// isSelf reports whether m, a member with this server's ID, is this server and not an incarnation whose disk was lost:
//
//	m.Incarnation   result
//	this server's   true
//	another one     false
//	zero            true only for an initial member: a server that joins may be reading the entries of a predecessor
//
// It is always true if the host uses no incarnations, and Config.Incarnation is zero.
func (r *Raft) isSelf(m Member) bool {
	if m.Incarnation == r.config.Incarnation || r.config.Incarnation == 0 {
		return true
	}
	_, initial := r.config.Configuration.Member(r.config.ID)
	//mutant:true 1 initial-member-with-any-directory
	//mutant:true 2 joiner-acts-as-initial-member
	return m.Incarnation == 0 && initial
}

// Introduce reports a member's incarnation, from its connection handshake. A leader records it in the configuration, so
// that a member that returns with another data directory is known to have lost acknowledged state.
//
// After Effects.Configuration, the host must call Introduce again for the connected servers, because reports about
// non-members are not kept.
func (r *Raft) Introduce(id NodeID, incarnation uint64) {
	if m, ok := r.members.inForce().Member(id); ok {
		r.members.incarnations[id] = incarnation
		r.members.steady = r.members.steady && !r.isUnrecorded(m)
	}
}

// incarnationOf returns the incarnation that a member has reported, or zero.
func (r *Raft) incarnationOf(id NodeID) uint64 {
	if id == r.config.ID {
		return r.config.Incarnation
	}
	return r.members.incarnations[id]
}

// configurations returns the configurations that may still take effect. first is the initial configuration.
func (s LogState) configurations(first Configuration) []ConfigurationAt {
	return append([]ConfigurationAt{s.Base.orFirst(first)}, s.Configurations...)
}

// orFirst returns c, or the initial configuration first if c is empty. A snapshot's configuration is empty if the log
// had none yet, and the server that took the snapshot was started without one.
func (c ConfigurationAt) orFirst(first Configuration) ConfigurationAt {
	if len(c.Members) == 0 {
		return ConfigurationAt{Configuration: first}
	}
	return c
}

// isSteady reports whether the configuration in force is at rest, records all incarnations, and has this server as a
// voter. That is the usual case. members.steady caches it, to save several passes over the members in each step.
func (r *Raft) isSteady() bool {
	c := r.members.inForce()
	me, _ := c.Member(r.config.ID)
	//mutant:false 1 non-voter-is-steady
	//mutant:false 2 another-directory-is-steady
	if !c.IsVoter(r.config.ID) || !r.isSelf(me) {
		return false
	}
	if !c.AtRest() || r.hasUnrecordedLabels() {
		return false
	}
	return !slices.ContainsFunc(c.Members, func(m Member) bool { return m.Incarnation == 0 || r.isUnrecorded(m) })
}
