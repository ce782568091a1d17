package host

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// After a start from volume snapshots, a quorum of older copies could elect a leader that truncates the newest one.
// Only the most up-to-date log gets the pre-votes of all voters. So until a server has known a leader, it withholds the
// pre-votes that it is granted from its core, until it has them all or a timeout has passed.
//
// This only delays messages, so it cannot affect safety. Each voter restarts the timeout once, so the delay is bounded.
// A member that has known a leader campaigns as usual, and gets the votes of restarted members without delay.

const (
	// absentTimeouts is the number of election timeouts that the first election waits for one more voter.
	absentTimeouts = 2
	// outrankedTimeouts replaces it once a voter with a newer log has campaigned. If a third one is absent, that voter
	// has to finish its own wait, and may need another attempt.
	outrankedTimeouts = 6
)

// firstElection is a group's state while Group.starting is set.
type firstElection struct {
	heard       []raft.NodeID // the voters that have sent a message
	heardAt     uint64        // Shard.ticks when the last one was added
	isOutranked bool
	withheld    []preVote // at most one of each voter, all for the same term
}

type preVote struct {
	from  raft.NodeID
	reply raft.RequestVoteReply
}

// receiveStarting is deliver for a group that has known no leader yet.
func (g *shardGroup) receiveStarting(from raft.NodeID, m raft.Message) {
	e, isVoter := &g.first, g.raft.Configuration().IsVoter(from)
	if isVoter && !slices.Contains(e.heard, from) {
		e.heard, e.heardAt = append(e.heard, from), g.shard.ticks
	}
	if request, ok := m.(raft.RequestVote); ok && isVoter && g.isOlderThan(request) {
		e.isOutranked = true
	}
	if reply, ok := m.(raft.RequestVoteReply); ok && isVoter && reply.PreVote && reply.VoteGranted {
		isObsolete := func(v preVote) bool { return v.from == from || v.reply.Term != reply.Term }
		e.withheld = append(slices.DeleteFunc(e.withheld, isObsolete), preVote{from, reply})
	} else {
		g.shard.deliver(g, from, m)
	}
	g.advanceFirstElection()
}

func (g *shardGroup) isOlderThan(m raft.RequestVote) bool {
	s := g.raft.Status()
	own := lineage.Position{Term: s.LastTerm, Index: s.LastIndex}
	return own.Compare(lineage.Position{Term: m.LastLogTerm, Index: m.LastLogIndex}) < 0
}

// advanceFirstElection is called after each message and tick.
func (g *shardGroup) advanceFirstElection() {
	switch {
	case !g.shared.starting.Load() || g.shared.Err() != nil:
	case g.raft.Leader() != 0:
		g.first = firstElection{}
		g.shared.starting.Store(false)
	//mutant:true 2 first-election-without-the-newest-log
	case len(g.first.withheld) > 0 && !g.awaitsVoters():
		for _, v := range g.first.withheld {
			g.shard.deliver(g, v.from, v.reply)
		}
		g.first.withheld = nil
	}
}

func (g *shardGroup) awaitsVoters() bool {
	e, timeouts := &g.first, absentTimeouts
	if e.isOutranked {
		timeouts = outrankedTimeouts
	}
	isMissing := func(id raft.NodeID) bool {
		return id != g.host.config.ID && !slices.ContainsFunc(e.withheld, func(v preVote) bool { return v.from == id })
	}
	hasTime := g.shard.ticks-e.heardAt < uint64(timeouts*g.raft.ElectionTicks())
	return hasTime && slices.ContainsFunc(g.raft.Configuration().Voters(), isMissing)
}
