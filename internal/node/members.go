package node

import (
	"fmt"

	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/raft"
)

type Member struct {
	ID          NodeID
	Address     string
	Learner     bool
	Priority    uint8
	Name, Data  string
	Promoting   bool
	Leaving     bool
	Incarnation uint64
}

// validateMembers returns an error for the first invalid member. If isChange is set, an address may be empty, which
// keeps the current one.
func validateMembers(what string, members []Member, isChange bool) error {
	ids, addresses := map[NodeID]bool{}, map[string]bool{}
	if len(members) > raft.MembersMax {
		return fmt.Errorf("balsa: %s has %d members, the limit is %d", what, len(members), raft.MembersMax)
	}
	for _, m := range members {
		switch {
		case m.ID == 0 || ids[m.ID]:
			return fmt.Errorf("balsa: %s: member %x at %q needs an ID and an address that no other member has",
				what, m.ID, m.Address)
		case len(m.Address) > raft.AddressBytesMax:
			return fmt.Errorf("balsa: %s: the address of member %x has %d bytes, the limit is %d",
				what, m.ID, len(m.Address), raft.AddressBytesMax)
		case m.Address == "" && isChange:
		case !isChange && transport.AnyPort(m.Address): // the port is not known yet
		case m.Address == "" || addresses[m.Address]:
			return fmt.Errorf("balsa: %s: member %x at %q needs an ID and an address that no other member has",
				what, m.ID, m.Address)
		case isChange:
			if err := transport.CheckAdvertise(m.Address); err != nil {
				return errorf("balsa: %s: the address of member %x is not reachable by peers: %w", what, m.ID, err)
			}
		}
		ids[m.ID], addresses[m.Address] = true, true
	}
	return validateLabels(what, members)
}

// membersOf returns the members of a configuration as Status shows them.
func membersOf(c raft.Configuration) (members []Member) {
	for _, m := range c.Members {
		members = append(members, Member{
			ID: m.ID, Address: m.Address, Priority: m.Priority, Name: m.Name, Data: m.Data, Incarnation: m.Incarnation,
			Learner:   m.Suffrage != raft.Voter,
			Promoting: m.Suffrage == raft.Learner && m.Target == raft.Voter,
			Leaving:   m.Target < m.Suffrage || m.Suffrage < m.Old,
		})
	}
	return members
}

// votersBefore returns Status.VotersBefore.
func votersBefore(c raft.Configuration) (voters []NodeID) {
	switch {
	case c.Apart || c.AtRest():
		return nil
	case !c.Joint():
		return c.Voters()
	}
	for _, m := range c.Members {
		if m.Old == raft.Voter {
			voters = append(voters, m.ID)
		}
	}
	return voters
}
