package raft

import (
	"cmp"
	"slices"

	"github.com/balsa-raft/balsa/internal/must"
)

// The configuration in force is the latest in the log, committed or not (§4.1). If a server took up a
// configuration only once it is committed, or applied, it could help to elect a leader with an old majority while
// the new one has moved on. So a configuration is also undone when its entry is truncated, even if the one before
// it has been compacted away.

// members has the configurations that may still be in force on this server.
//
// Invariant: history is ascending by Index and not empty. Its first is committed, and the others are entries of the
// log.
type members struct {
	history []ConfigurationAt // the last is in force
	quorum  quorum            // of the one in force
	steady  bool              // see isSteady
	// incarnations has the data directories that the other members have shown by their connections. Leaders record
	// them in the configuration: see recordIncarnations. Nothing is kept of servers that are no members, because
	// they may come back with another directory.
	incarnations map[NodeID]uint64
}

func newMembers(history []ConfigurationAt) members {
	m := members{history: history, incarnations: map[NodeID]uint64{}}
	m.quorum = m.inForce().quorum()
	return m
}

// mayBeInForce returns the configurations that may be in force in the cluster: the last that is known to be
// committed, and those after it.
func (m *members) mayBeInForce(commit Index) []ConfigurationAt {
	i := len(m.history) - 1
	for i > 0 && m.history[i].Index > commit {
		i--
	}
	return m.history[i:]
}

func (m *members) inForce() ConfigurationAt { return m.history[len(m.history)-1] }

// Configuration returns the configuration in force. It must not be changed.
func (r *Raft) Configuration() ConfigurationAt { return r.members.inForce() }

// append appends entries to the log, and puts a configuration among them in force.
func (r *Raft) append(es ...Entry) {
	r.log.append(es...)
	r.outgrowFormer()
	for i := range es {
		if es[i].Type == EntryConfiguration {
			c, err := DecodeConfiguration(es[i].Data)
			must.Be1(err == nil, "entry %d is a configuration: it was made here, or checked when it came", es[i].Index)
			r.members.history = append(r.members.history, ConfigurationAt{Index: es[i].Index, Configuration: c})
			r.configurationChanged()
		}
	}
}

// undoConfigurations takes back the configurations among the entries from i on, which are being truncated.
func (r *Raft) undoConfigurations(i Index) {
	h := r.members.history
	n := len(h)
	for n > 1 && h[n-1].Index >= i {
		n--
	}
	if n < len(h) {
		r.members.history = h[:n:n]
		r.configurationChanged()
	}
}

// compactConfigurations forgets the configurations that can no longer come back into force: all before the last
// one up to i. They are committed.
func (r *Raft) compactConfigurations(i Index) {
	h := r.members.history
	for len(h) > 1 && h[1].Index <= i {
		h = h[1:]
	}
	r.members.history = h
}

// resetConfigurations starts anew with the configuration of a snapshot.
func (r *Raft) resetConfigurations(c ConfigurationAt) {
	r.members.history = []ConfigurationAt{c.orFirst(r.config.Configuration)}
	// The incarnations known here may be older than the snapshot: a member may have left since, and come back with
	// an empty disk. A leader that recorded the old data directory would lock the member out.
	r.members.incarnations = nil
	r.configurationChanged()
}

// configurationChanged makes everything follow the configuration that is now in force.
func (r *Raft) configurationChanged() {
	c := r.members.inForce()
	known := map[NodeID]uint64{}
	for _, m := range c.Members {
		// With UnsafeRejoin an outdated incarnation would overwrite the recorded one.
		if !r.config.UnsafeRejoin || m.Incarnation == 0 {
			known[m.ID] = r.members.incarnations[m.ID]
		}
	}
	r.members.incarnations = known
	r.members.quorum, r.members.steady = c.quorum(), r.isSteady()
	r.effects.Configuration = &c
	r.inflow.learnIncarnations(c.Configuration)
	r.event(EventConfiguration, 0, c.Index)
	if r.role == Leader {
		r.followMembers()
		r.advanceCommitIndex() // the new majority may have had entries for long that the old one has not
		r.confirmReads()       // and it may be this server alone, so that no response will come
	}
}

// followMembers makes r.peers the other members of the configuration in force. A leader goes on with a removed
// member until that has been notified, or could not be notified for some time. Otherwise the member would never know
// (§4.2.3).
func (r *Raft) followMembers() {
	c := r.members.inForce()
	r.peers = slices.DeleteFunc(r.peers, func(p *peer) bool {
		_, member := c.Member(p.id)
		if !member && p.removedBy == 0 {
			p.removedBy, p.removedSince = c.Index, r.ticks
		}
		return member && p.removedBy != 0 // it comes back, perhaps with an empty disk: what was known no longer counts
	})
	for _, m := range c.Members {
		if m.ID != r.config.ID && r.peer(m.ID) == nil {
			r.peers = append(r.peers, newPeer(m.ID, r.log.last+1, r.ticks))
		}
	}
	slices.SortFunc(r.peers, func(p, q *peer) int { return cmp.Compare(p.id, q.id) })
}

// dropRemovedPeers lets go of removed members, once they know of it or too long has passed.
func (r *Raft) dropRemovedPeers() {
	r.peers = slices.DeleteFunc(r.peers, func(p *peer) bool {
		told := p.matchIndex >= p.removedBy && p.commitSent >= p.removedBy
		late := r.ticks-p.removedSince > uint64(removedPeerTimeouts*r.config.ElectionTicks) || p.nextIndex < r.log.first
		return p.removedBy != 0 && (told || late)
	})
}

// removedPeerTimeouts is for how many election timeouts a removed member is still notified.
const removedPeerTimeouts = 5

// mayStand reports whether this server may stand for election: it is a voter, or was one until a configuration
// that is not yet known to be committed. Perhaps no other log has that configuration, and then no other server can
// be elected (§4.2.2, figure 4.6).
//
// A server that lacks a part of its previous log may not: its vote for itself would be one for a log that ends before
// that (former.go).
func (r *Raft) mayStand() bool {
	//mutant:true 1 campaign-with-a-lost-log
	return !r.lacksFormer() && r.takesPart(func(m Member) bool { return m.Suffrage == Voter || m.Old == Voter })
}

// mayVote reports whether this server may grant votes: it is a member, at least a learner, by a configuration that
// may be in force.
//
// This differs from §4.2.1. There servers vote whatever their configuration says, because a new voter may not know
// yet that it is one. Here a server becomes a voter only when its log has the configuration in which it is a
// learner with its present data directory. Before that, it could be a server that has lost its disk and got a part of
// its log again. It would vote a second time in a term, or help to elect a server without which the present
// members have gone on.
func (r *Raft) mayVote() bool { return r.config.UnsafeRejoin || r.isMember() }

// isMember reports whether this server, with its current data directory, may be a member.
func (r *Raft) isMember() bool {
	if c := r.former.Members; len(c.Members) > 0 {
		m, ok := c.Member(r.config.ID)
		return ok && r.isMe(m) // as the previous log says
	}
	return r.members.steady || r.takesPart(func(Member) bool { return true })
}

// takesPart reports whether a configuration that may be in force has this server as a member of the wanted kind.
func (r *Raft) takesPart(as func(Member) bool) bool {
	return slices.ContainsFunc(r.members.mayBeInForce(r.commitIndex), func(c ConfigurationAt) bool {
		m, ok := c.Member(r.config.ID)
		return ok && r.isMe(m) && as(m)
	})
}

// isMe reports whether m, a member with this server's id, is this server, and not one whose disk was lost. Until a
// leader has recorded data directories, only a server that bootstrapped the cluster can be sure.
func (r *Raft) isMe(m Member) bool {
	if m.Incarnation == r.config.Incarnation || r.config.Incarnation == 0 {
		return true
	}
	_, began := r.config.Configuration.Member(r.config.ID)
	return m.Incarnation == 0 && began
}

// Introduce reports which data directory a member has, as its connection said. A leader records it in the
// configuration. So a member that comes back with another directory is known to have lost what it acknowledged.
//
// When Effects.Configuration has come, the host calls Introduce again for the servers that are connected: what it
// says of servers that are no members is not kept.
func (r *Raft) Introduce(id NodeID, incarnation uint64) {
	if m, ok := r.members.inForce().Member(id); ok {
		r.members.incarnations[id] = incarnation
		r.members.steady = r.members.steady && !r.isUnrecorded(m)
	}
}

// incarnationOf returns the data directory that a member has shown, or zero.
func (r *Raft) incarnationOf(id NodeID) uint64 {
	if id == r.config.ID {
		return r.config.Incarnation
	}
	return r.members.incarnations[id]
}

// configurations returns those that may come into force again. first is the one that the server was first started
// with.
func (s LogState) configurations(first Configuration) []ConfigurationAt {
	return append([]ConfigurationAt{s.Base.orFirst(first)}, s.Configurations...)
}

// orFirst returns c, or first if c is empty. The configuration of a snapshot is empty if there was none in the log
// yet, and the server that took the snapshot was started without one.
func (c ConfigurationAt) orFirst(first Configuration) ConfigurationAt {
	if len(c.Members) == 0 {
		return ConfigurationAt{Configuration: first}
	}
	return c
}

// isSteady reports whether the configuration in force is at rest, records all incarnations, and has this server as a
// voter. That is the usual case, and members.steady saves each step several passes over the members to find it out.
func (r *Raft) isSteady() bool {
	c := r.members.inForce()
	me, _ := c.Member(r.config.ID)
	return c.AtRest() && c.IsVoter(r.config.ID) && r.isMe(me) && !r.hasUnrecordedLabels() &&
		!slices.ContainsFunc(c.Members, func(m Member) bool { return m.Incarnation == 0 || r.isUnrecorded(m) })
}
