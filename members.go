package balsa

import (
	"fmt"

	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/raft"
)

// Member is a server of the cluster. Callers set the first six fields; Status sets all of them. An entry of
// Status.Members that is passed to Node.ChangeMembers unedited changes nothing, even while a change is in progress.
type Member struct {
	ID NodeID
	// Address is the member's peer address, host:port. Node.ChangeMembers can change it.
	Address string
	// Learner marks a non-voting member: it replicates the log, but does not count towards a quorum. All others are
	// voters, or become voters once they have caught up.
	Learner bool
	// Priority is the leader preference: a leader transfers leadership to a healthy voter with a higher priority. Zero
	// is the default, and the lowest.
	Priority uint8
	// Name is an optional name, unique in the cluster. Data is for the application, such as the member's HTTP address.
	// Each has at most 255 bytes, and is replicated with the membership. Config.Members supplies them for a member that
	// has neither, and Node.AddMember updates them. The members of a Host's groups have those of their hosts.
	Name, Data string

	// The remaining fields are set by Status. Open and StartGroup ignore them.

	// Promoting marks a learner that becomes a voter as soon as it has caught up. In Change.Members it takes precedence
	// over Learner: clear it to cancel the promotion.
	Promoting bool
	// Leaving marks a member that the change in progress removes or demotes. In Change.Members it lets that proceed,
	// and never adds a member: clear it to keep the member as Learner says.
	Leaving bool
	// Incarnation identifies the member's data directory. It is zero until the leader has heard from the member.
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
