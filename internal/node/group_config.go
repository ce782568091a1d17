package node

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/internal/node/process"
	"github.com/balsa-raft/balsa/raft"
)

// GroupIDMax bounds the IDs of groups. StartGroup rejects a larger one.
const GroupIDMax GroupID = 1<<groupIDBits - 1

const groupIDBits = process.GroupIDBits

type GroupConfig struct {
	ID      GroupID
	Members []Member
	Join    uint64
	Archive *Archive
}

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
