package balsa

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/raft"
)

// GroupID identifies a Raft group of a Host. It ranges from 1 to GroupIDMax, and must never be reused.
//
// Definition:
//
//	type GroupID uint64
type GroupID = raft.GroupID

// GroupIDMax is the largest GroupID. The range is large enough for IDs that are hashes of names.
const GroupIDMax GroupID = 1<<groupIDBits - 1

const groupIDBits = node.GroupIDBits

// GroupConfig selects the group that a host joins. ID is required, and either Members or Join unless the host's data
// directory has the group already, or an EventNotStarted has announced it.
type GroupConfig struct {
	ID GroupID
	// Members are the group's initial members, the same on each of them: host IDs, with Learner and Priority. Their IDs
	// are part of the group's identity, so the list stays the same after membership changes (Node.ChangeMembers).
	// Groups with the same ID and other initial members are unrelated.
	//
	// Address, Name and Data are ignored: they are the hosts'. So the list of all hosts can be passed as it is. If
	// no member has a Priority, SpreadLeaders sets them.
	Members []Member
	// Join is for a host that was, or will be, added to an existing group. Set it instead of Members, to the
	// Status.Cluster of any member of the group. Cluster returns the same number for the group's initial GroupConfig.
	Join uint64
	// Archive enables continuous backup for this group. The default is the Config.Archive of the host.
	Archive *Archive
}

// Cluster returns the group's cluster ID, as in Status.Cluster of its Nodes. It is derived from ID and the IDs of
// Members, so members with different lists ignore each other: see Config.Cluster.
func (c GroupConfig) Cluster() uint64 {
	if c.Join != 0 {
		return c.Join
	}
	var b []byte
	for _, id := range (Config{Members: c.Members}).memberIDs() {
		b = binary.LittleEndian.AppendUint64(b, uint64(id))
	}
	sum := sha256.Sum256(b)
	tag := 1 + binary.LittleEndian.Uint64(sum[:])%groupTags
	return tag<<groupIDBits | uint64(c.ID)
}

// groupTags is the number of tags. A tag is the high bits of a group number, and distinguishes groups that have the
// same ID. The highest tag is reserved for the group of all hosts, and zero for a group started with Open.
const groupTags = 1<<(64-groupIDBits) - 2

// idOf returns the group ID in a group number, without the tag.
func idOf(number raft.GroupID) GroupID { return number & GroupIDMax }

// validate returns an error for the first invalid field. Addresses must have been removed from c.Members.
func (c GroupConfig) validate() error {
	switch {
	case c.ID == 0 || c.ID > GroupIDMax:
		return fmt.Errorf("balsa: GroupConfig.ID %d is not within 1..%d", c.ID, GroupIDMax)
	case c.Join != 0 && len(c.Members) > 0:
		return errors.New("balsa: GroupConfig.Members and GroupConfig.Join exclude each other: set Members to " +
			"bootstrap a group, or Join to join one")
	case c.Join != 0 && idOf(raft.GroupID(c.Join)) != c.ID:
		return fmt.Errorf("balsa: GroupConfig.Join %x is not the Status.Cluster of a group with the ID %d",
			c.Join, c.ID)
	case len(c.Members) > 0 && !slices.ContainsFunc(c.Members, func(m Member) bool { return !m.Learner }):
		return errors.New("balsa: GroupConfig.Members are all learners: at least one must be a voter")
	}
	return validateMembers("GroupConfig.Members", c.Members, true)
}

// configuration returns the group's initial members. It is empty for a member that joins.
func (c GroupConfig) configuration() raft.Configuration {
	return Config{Members: withDefaultPriorities(c.ID, c.Members)}.configuration()
}

// withoutAddresses returns the members as a group stores them: addresses, names and data belong to the hosts.
func withoutAddresses(members []Member) []Member {
	members = slices.Clone(members)
	for i := range members {
		members[i].Address, members[i].Name, members[i].Data = "", "", ""
	}
	return members
}
