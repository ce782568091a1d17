package node

import (
	"cmp"
	"slices"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/raft"
)

// Status.Members describes the present, and Change.Members the target. This file translates one into the other, so that
// a list that was read during a change can be written back.

// membersVersion returns Status.MembersVersion.
func membersVersion(c raft.Configuration) uint64 { return cmp.Or(c.Change, host.FirstBase) }

func isLeaving(m Member) bool { return m.Leaving }

// resolve returns c as it is sent to the leader: without Promoting and Leaving, and with default priorities.
func (n *Node[C, R]) resolve(c Change, current raft.Configuration) Change {
	if c.Base == 0 && slices.ContainsFunc(c.Members, isLeaving) {
		c.Base = membersVersion(current)
	}
	c.Members = targets(c.Members, current)
	if n.owner != nil && !leadsTo(current, c.Members) {
		c.Members = withDefaultPriorities(idOf(n.number), c.Members)
	}
	return c
}

// targets returns the members that the list asks for, with Promoting and Leaving resolved.
func targets(members []Member, current raft.Configuration) (wanted []Member) {
	for _, m := range members {
		if target := m.target(current); target != raft.NonMember {
			m.Learner, m.Promoting, m.Leaving = target == raft.Learner, false, false
			wanted = append(wanted, m)
		}
	}
	return wanted
}

// target returns the suffrage that m requests. m may have been read at an earlier step of the change than current.
func (m Member) target(current raft.Configuration) raft.Suffrage {
	// Leaving does not distinguish removal from demotion, but the configuration does. A member that has left has no
	// target.
	if existing, ok := current.Member(m.ID); m.Leaving && (!ok || !m.editsLeaving(existing)) {
		return existing.Target
	}
	if m.Learner && !m.Promoting {
		return raft.Learner
	}
	return raft.Voter
}

// editsLeaving reports whether the caller has set Learner to a value that Status never reported for the leaving member.
// Status reports a leaving voter as a learner from the joint configuration on, so both values count as unedited then.
func (m Member) editsLeaving(existing raft.Member) bool {
	if existing.Suffrage == raft.Voter {
		return m.Learner && existing.Target != raft.Voter
	}
	return !m.Learner && existing.Target == raft.NonMember && existing.Old != raft.Voter
}

// leadsTo reports whether the change that produced current ends with members, which must come from targets.
func leadsTo(current raft.Configuration, members []Member) bool {
	wanted := Change{Members: members}.raft().Members
	for _, have := range current.Members {
		if have.Target == raft.NonMember {
			continue
		}
		i := slices.IndexFunc(wanted, func(m raft.Member) bool {
			return m.ID == have.ID && m.Suffrage == have.Target && m.Priority == have.Priority &&
				keepsMetadata(have, m)
		})
		if i < 0 {
			return false
		}
		wanted = slices.Delete(wanted, i, i+1)
	}
	return len(wanted) == 0
}

// changesNothing reports whether the resolved change c matches the current configuration or its pending target.
func (c Change) changesNothing(current raft.Configuration) bool {
	addsOption := !current.AtRest() && (c.Force && !current.Forced || c.Apart && !current.Apart)
	return (c.Base == 0 || c.Base == membersVersion(current)) && !addsOption && leadsTo(current, c.Members)
}
