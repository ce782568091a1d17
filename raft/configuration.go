package raft

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Suffrage is a server's role in a configuration: voter, learner or non-member.
type Suffrage uint8

const (
	// NonMember is a server that is not in the configuration.
	NonMember Suffrage = iota
	// Learner receives the log, but does not count toward a quorum (§4.2.1 calls it a non-voting member).
	Learner
	// Voter counts toward the quorum for elections and commits.
	Voter
)

func (s Suffrage) String() string {
	if s > Voter {
		return fmt.Sprintf("Suffrage(%d)", uint8(s))
	}
	return [...]string{"non-member", "learner", "voter"}[s]
}

// Member is a server's record in a configuration. It has three roles, because a configuration also describes the change
// that is in progress: see [Configuration] for an example.
type Member struct {
	ID NodeID
	// Address is the server's host:port. It can change. The core does not use it.
	Address string
	// Incarnation is the ID of the server's data directory. It is zero until a leader has recorded it. A server with
	// the same ID but another incarnation has lost acknowledged state, and must not participate.
	Incarnation uint64
	// Suffrage is the server's role now. In a joint configuration it is the role in the new half, and NonMember for a
	// server that is leaving. In any other it is Learner or Voter.
	Suffrage Suffrage
	// Old is the role in the old half of a joint configuration, where it is Learner or Voter. In any other it is
	// NonMember.
	Old Suffrage
	// Target is the role after the change in progress, and equals Suffrage if there is none. It counts in no election
	// and no commit.
	Target Suffrage
	// Priority: a leader transfers leadership to a voter of a higher priority.
	Priority uint8
	// Name and Data are defined by the application: see labels.go.
	Name, Data string
}

// Configuration is the membership of a group (ch. 4). It also holds the change that is in progress, so that any leader
// can complete that from its log alone. Each step of a change is one log entry. This change replaces voter 3 with the
// new server 4, in the notation of [Configuration.String]:
//
//	                                                             member 3                  member 4
//	state    thesis     configuration                      Old    Suffrage  Target   Old      Suffrage  Target
//	at rest  C_old      (1 2 3)                            -      Voter     Voter
//	pending  §4.2.1     (1 2 3) learners 4, to be (1 2 4)  -      Voter     -        -        Learner   Voter
//	joint    C_old,new  (1 2 3)->(1 2 4)                   Voter  -         -        Learner  Voter     Voter
//	at rest  C_new      (1 2 4)                                                      -        Voter     Voter
//
// A dash is NonMember. While the configuration is pending, the old voters decide, and the new servers catch up as
// learners. While it is joint, each decision needs a majority of the old voters and a majority of the new ones (§4.3).
// A change that keeps the voters skips that state.
//
// With Apart, a change goes through a joint configuration with the servers that are ready, and repeats that as often as
// needed. The other servers stay learners whose Target is Voter. Only then is a configuration both joint and pending.
//
// Invariants, which DecodeConfiguration checks:
//
//   - At least one member's Suffrage is Voter. The exception is the empty configuration of a server that is joining,
//     and has not heard from its group yet.
//   - Either all members have an Old role, and the configuration is joint, or none has.
//   - Only a joint configuration lists a server whose Suffrage is NonMember.
//
// A Configuration is never changed in place: its copies share Members.
type Configuration struct {
	Members []Member // ascending by ID, without duplicates
	Change  uint64   // Change.ID of the change that produced it; zero for the initial configuration
	Forced  bool     // Change.Force of that change
	Apart   bool     // Change.Apart of that change
}

// MembersMax bounds the members of a configuration, and AddressBytesMax the address of one.
const (
	MembersMax      = 64
	AddressBytesMax = 255
)

// NewConfiguration returns the configuration of these voters.
func NewConfiguration(voters ...NodeID) Configuration {
	var c Configuration
	for _, id := range voters {
		c.Members = append(c.Members, Member{ID: id, Suffrage: Voter, Target: Voter})
	}
	slices.SortFunc(c.Members, byID)
	return c
}

func byID(a, b Member) int { return cmp.Compare(a.ID, b.ID) }

// isPromoting reports whether m is a learner that is waiting for promotion.
func (m Member) isPromoting() bool { return m.Suffrage == Learner && m.Target == Voter }

// Member returns the member with this id, or false.
func (c Configuration) Member(id NodeID) (Member, bool) {
	for i := range c.Members { // there are few: a binary search would take longer
		if c.Members[i].ID == id {
			return c.Members[i], true
		}
	}
	return Member{}, false
}

// IsVoter reports whether id counts in elections and commitment: in a joint configuration, in at least one half.
func (c Configuration) IsVoter(id NodeID) bool {
	m, _ := c.Member(id)
	return m.Suffrage == Voter || m.Old == Voter
}

// Joint reports whether two sets of voters have to agree.
func (c Configuration) Joint() bool {
	return slices.ContainsFunc(c.Members, func(m Member) bool { return m.Old == Voter })
}

// Pending reports whether any member has not yet reached its target role.
func (c Configuration) Pending() bool {
	return slices.ContainsFunc(c.Members, func(m Member) bool { return m.Target != m.Suffrage })
}

// AtRest reports whether no change is in progress.
func (c Configuration) AtRest() bool { return !c.Joint() && !c.Pending() }

// Voters returns the ids of the voters; those of the new half, if the configuration is joint.
func (c Configuration) Voters() []NodeID {
	return c.ids(func(m Member) bool { return m.Suffrage == Voter })
}

func (c Configuration) ids(which func(Member) bool) (ids []NodeID) {
	for _, m := range c.Members {
		if which(m) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// String returns the format of transcripts: the voters (1 2 3), then the learners. A pending configuration is (1 2 3)
// learners 4, to be (1 2 4), and a joint one is (1 2 3)->(1 2 4).
func (c Configuration) String() string {
	s := c.formatRoles(func(m Member) Suffrage { return m.Suffrage })
	if c.Joint() {
		s = fmt.Sprintf("(%s)->%s", joinIDs(c.ids(func(m Member) bool { return m.Old == Voter })), s)
	}
	if c.Pending() {
		s += ", to be " + c.formatRoles(func(m Member) Suffrage { return m.Target })
	}
	return s
}

// formatRoles formats the voters and learners, according to the role that of returns for each member.
func (c Configuration) formatRoles(of func(Member) Suffrage) string {
	s := fmt.Sprintf("(%s)", joinIDs(c.ids(func(m Member) bool { return of(m) == Voter })))
	if learners := c.ids(func(m Member) bool { return of(m) == Learner }); len(learners) > 0 {
		s += " learners " + joinIDs(learners)
	}
	return s
}

func joinIDs(ids []NodeID) string { return strings.Trim(fmt.Sprint(ids), "[]") }

// idList formats ids for messages: "member 1, member 2".
func idList(ids []NodeID) string {
	var all []string
	for _, id := range ids {
		all = append(all, "member "+id.Hex())
	}
	return strings.Join(all, ", ")
}

// validate returns an error if no correct server can have configuration c.
func (c Configuration) validate() error {
	if len(c.Members) > MembersMax {
		return fmt.Errorf("%d members; the limit is %d", len(c.Members), MembersMax)
	}
	if len(c.Members) == 0 {
		return nil // a joining server that has not heard from its group yet
	}
	joint, newVoters := c.Joint(), 0
	for i, m := range c.Members {
		switch {
		case m.ID == 0:
			return errors.New("a member has id zero")
		case i > 0 && m.ID <= c.Members[i-1].ID:
			return fmt.Errorf("member %x does not follow member %x in ascending order", m.ID, c.Members[i-1].ID)
		case len(m.Address) > AddressBytesMax:
			return fmt.Errorf("the address of member %x is %d bytes long; the limit is %d",
				m.ID, len(m.Address), AddressBytesMax)
		case m.Suffrage > Voter || m.Old > Voter || m.Target > Voter:
			return fmt.Errorf("member %x has suffrage %d, %d, %d", m.ID, m.Suffrage, m.Old, m.Target)
		case !m.hasValidRoles(joint, c.Apart):
			return fmt.Errorf("member %x cannot be %v (was %v, will be %v)", m.ID, m.Suffrage, m.Old, m.Target)
		}
		if m.Suffrage == Voter {
			newVoters++
		}
	}
	if newVoters == 0 {
		return errors.New("no voters")
	}
	return c.checkLabelSizes()
}

// hasValidRoles reports whether m's old, current and target roles can occur together in a configuration that is joint
// or not, and has Apart or not. In a joint one every member has reached its target, except for a learner that a change
// with Apart has left behind.
func (m Member) hasValidRoles(joint, apart bool) bool {
	if !joint {
		return m.Old == NonMember && m.Suffrage != NonMember
	}
	mayStayPending := apart && m.isPromoting() && m.Old == Learner
	return m.Old != NonMember && (m.Target == m.Suffrage || mayStayPending)
}

// The encoding of a configuration:
//
//	version u8 = 1 | flags u8 (1: forced, 2: apart) | change u64 | count u8, and for each member
//	id u64 | incarnation u64 | suffrage, old, target 2 bits each | priority u8 | address length u8 | address
//
// little-endian. If any member has a label, the version is 2, and for each member there follows
//
//	name length u8 | name | data length u8 | data
const (
	configurationVersion, labeledVersion = 1, 2

	configurationHeadBytes, memberFixedBytes = 11, 19

	flagForced, flagApart = 1, 2
)

// AppendConfiguration appends the encoding of c to b. The encoding is the Data of a configuration entry.
func AppendConfiguration(b []byte, c Configuration) []byte {
	var flags byte
	if c.Forced {
		flags |= flagForced
	}
	if c.Apart {
		flags |= flagApart
	}
	start := len(b)
	b = append(b, configurationVersion, flags)
	b = binary.LittleEndian.AppendUint64(b, c.Change)
	b = append(b, byte(len(c.Members)))
	for _, m := range c.Members {
		b = binary.LittleEndian.AppendUint64(b, uint64(m.ID))
		b = binary.LittleEndian.AppendUint64(b, m.Incarnation)
		b = append(b, byte(m.Suffrage)|byte(m.Old)<<2|byte(m.Target)<<4, m.Priority, byte(len(m.Address)))
		b = append(b, m.Address...)
	}
	if c.labeled() {
		b[start] = labeledVersion
		b = appendLabels(b, c.Members)
	}
	return b
}

// DecodeConfiguration is the inverse of AppendConfiguration. It fails unless b is exactly one configuration.
func DecodeConfiguration(b []byte) (c Configuration, err error) {
	const head, member = configurationHeadBytes, memberFixedBytes
	if len(b) < head {
		return c, fmt.Errorf("raft: a configuration of %d bytes is too short", len(b))
	}
	labeled := b[0] == labeledVersion
	if b[0] != configurationVersion && !labeled || b[1] > flagForced|flagApart {
		return c, fmt.Errorf("raft: unsupported configuration version %d or flags %d; the latest version is %d",
			b[0], b[1], labeledVersion)
	}
	c.Forced, c.Apart = b[1]&flagForced != 0, b[1]&flagApart != 0
	c.Change = binary.LittleEndian.Uint64(b[2:])
	count := int(b[10])
	for b = b[head:]; count > 0; count-- {
		if len(b) < member || len(b) < member+int(b[18]) {
			return c, errors.New("raft: a configuration is truncated")
		}
		m := Member{ID: NodeID(binary.LittleEndian.Uint64(b)), Incarnation: binary.LittleEndian.Uint64(b[8:])}
		m.Suffrage, m.Old, m.Target = Suffrage(b[16]&3), Suffrage(b[16]>>2&3), Suffrage(b[16]>>4)
		m.Priority, m.Address = b[17], string(b[member:member+int(b[18])])
		c.Members = append(c.Members, m)
		b = b[member+len(m.Address):]
	}
	if labeled {
		rest, ok := decodeLabels(b, c.Members)
		if !ok {
			return c, errors.New("raft: a configuration of version 2 is missing its names and data")
		}
		b = rest
	}
	if len(b) > 0 {
		return c, fmt.Errorf("raft: %d trailing bytes after a configuration", len(b))
	}
	if err := c.validate(); err != nil {
		return c, fmt.Errorf("raft: not a configuration: %w", err)
	}
	return c, nil
}

// equal reports whether two configurations are the same.
func (c Configuration) equal(o Configuration) bool {
	return c.Change == o.Change && c.Forced == o.Forced && c.Apart == o.Apart && slices.Equal(c.Members, o.Members)
}

// ConfigurationAt is a configuration and its log index. Index is zero for the initial configuration.
type ConfigurationAt struct {
	Index Index
	Configuration
}
