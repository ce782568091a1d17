package host

import "github.com/balsa-raft/balsa/raft"

// An initial member without a term or an entry may have lost its disk. Its owner can hold it until it knows better
// (ADR 49). A held core gets no ticks and no messages, and its effects are not taken, as if it had not started yet.
// Calls wait as in a group without a leader.

// startHold is called once, before the core's first input.
func (g *shardGroup) startHold() {
	s := g.raft.Status()
	isNew := s.Term == 0 && s.LastIndex == 0 && !g.shared.rejoined
	g.isHeld = isNew && g.shared.isInitialMember() && g.host.config.HoldBootstrap != nil
	g.reviewHold()
}

// reviewHold ends the hold if its cause is gone. It reports whether a peer that has a log may end it.
func (g *shardGroup) reviewHold() (yieldsToLog bool) {
	if !g.isHeld {
		return false
	}
	yieldsToLog, cause := g.host.config.HoldBootstrap(g.id)
	switch {
	case g.host.Replacing(): // read after the cause, which is cleared once a replacement has started
		g.awaitReplacement()
	case cause == nil:
		g.endHold()
	default:
		g.shared.hold.Store(&cause)
	}
	return yieldsToLog
}

func (g *shardGroup) endHold() {
	g.isHeld = false
	g.shared.hold.Store(nil)
}

// withholds reports whether a message must be dropped, because the group stays held.
func (g *shardGroup) withholds(m raft.Message) bool {
	if !g.isHeld {
		return false
	}
	request, isRequest := m.(raft.RequestVote)
	showsLog := isReplication(m) || isRequest && request.LastLogIndex > 0
	if g.reviewHold() && showsLog {
		g.endHold()
	}
	return g.isHeld
}
