package balsa

import (
	"cmp"
	"slices"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
)

// Status.Members describes the present, and Change.Members the target. This file translates one into the other, so that
// a list that was read during a change can be written back.

// membersVersion is Status.MembersVersion.
func membersVersion(c raft.Configuration) uint64 { return cmp.Or(c.Change, host.FirstBase) }

func isLeaving(m Member) bool { return m.Leaving }

// resolve returns c as it is sent to the leader: without Promoting and Leaving, and with default priorities.
func (n *Node[C, R]) resolve(c Change, now raft.Configuration) Change {
	if c.Base == 0 && slices.ContainsFunc(c.Members, isLeaving) {
		c.Base = membersVersion(now)
	}
	c.Members = targets(c.Members, now)
	n.config.dropUnrecordedLabels(c.Members, now)
	if n.in != nil && !leadsTo(now, c.Members) {
		c.Members = preferring(idOf(n.number), c.Members)
	}
	return c
}

// targets returns the members that the list asks for, with Promoting and Leaving resolved.
func targets(members []Member, now raft.Configuration) (wanted []Member) {
	for _, m := range members {
		if target := m.target(now); target != raft.NonMember {
			m.Learner, m.Promoting, m.Leaving = target == raft.Learner, false, false
			wanted = append(wanted, m)
		}
	}
	return wanted
}

// target returns the suffrage that m asks for. m may have been read at an earlier step of the change than now.
func (m Member) target(now raft.Configuration) raft.Suffrage {
	// Leaving does not tell removal from demotion, but the configuration does. A member that has left has no target.
	if is, ok := now.Member(m.ID); m.Leaving && (!ok || !m.editsLeaving(is)) {
		return is.Target
	}
	if m.Learner && !m.Promoting {
		return raft.Learner
	}
	return raft.Voter
}

// editsLeaving reports whether the caller has set Learner to a value that Status has not shown for the leaving member.
// A voter shows as a learner from the joint configuration on, so both values are unedited from then.
func (m Member) editsLeaving(is raft.Member) bool {
	if is.Suffrage == raft.Voter {
		return m.Learner && is.Target != raft.Voter
	}
	return !m.Learner && is.Target == raft.NonMember && is.Old != raft.Voter
}

// leadsTo reports whether the change that has led to now ends with these members, which targets has returned.
func leadsTo(now raft.Configuration, members []Member) bool {
	wanted := Change{Members: members}.raft().Members
	for _, is := range now.Members {
		if is.Target == raft.NonMember {
			continue
		}
		i := slices.IndexFunc(wanted, func(m raft.Member) bool {
			return m.ID == is.ID && m.Suffrage == is.Target && m.Priority == is.Priority && keepsTexts(is, m)
		})
		if i < 0 {
			return false
		}
		wanted = slices.Delete(wanted, i, i+1)
	}
	return len(wanted) == 0
}

// changesNothing reports whether the resolved change c asks for no more than now has, or is going to have.
func (c Change) changesNothing(now raft.Configuration) bool {
	addsOption := !now.AtRest() && (c.Force && !now.Forced || c.Apart && !now.Apart)
	return (c.Base == 0 || c.Base == membersVersion(now)) && !addsOption && leadsTo(now, c.Members)
}
