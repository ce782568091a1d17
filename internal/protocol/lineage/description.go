package lineage

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/raft"
)

// Description is what a server says about itself at its peer port, whether its member runs or not. It is sent as JSON,
// so a field keeps its name, and the zero value of a new field must mean "not known".
//
// Anybody who reaches the port can read it. So it has nothing that a joining server would not have to learn.
type Description struct {
	Phase Phase `json:"phase"`
	// Release is the major and minor version. It is empty for 0.8.0, whose description is assembled by the caller.
	Release string `json:"release,omitzero"`
	// Process is random. It tells a server from its clones, and lets it recognize itself at an address.
	Process uint64 `json:"process,omitzero"`

	// Cluster is zero for a member that waits to be added. PhaseEmpty and PhaseRestoring give it other meanings.
	Cluster     uint64      `json:"cluster,omitzero"`
	Member      raft.NodeID `json:"member,omitzero"`
	Incarnation uint64      `json:"incarnation,omitzero"`

	// The latest configuration of a running member. Index is zero until it has a log.
	Index     raft.Index `json:"index,omitzero"`
	Members   []Listed   `json:"members,omitzero"`
	HasLeader bool       `json:"has_leader,omitzero"`
	// IsPartial means that Members has only those that the caller has named, without their roles.
	IsPartial bool `json:"-"`

	// MemberList is the HashOfAddresses of the initial members in its settings.
	MemberList uint64 `json:"member_list,omitzero"`
	// IsMigrated means that its directory keeps etcd from starting. Migration is zero if it is not known.
	IsMigrated bool      `json:"is_migrated,omitzero"`
	Migration  Migration `json:"migration,omitzero"`
	// RequiresKeys means that a peer without a verified certificate needs a peer key.
	RequiresKeys bool `json:"requires_keys,omitzero"`
	// RandomSessionIDs means that it knows that all members support those.
	RandomSessionIDs bool `json:"random_session_ids,omitzero"`

	// Only a server whose member does not run has these.
	Name    uint64       `json:"name,omitzero"` // in PhaseJoining: the HashOfName of its name
	Archive ArchiveState `json:"archive,omitzero"`
}

// Phase says how far a server has got. A phase of a later release counts as PhaseWaiting.
type Phase string

// The phases. The first two are those of a running member.
const (
	PhaseRunning Phase = "running"
	// PhaseHeld has yet to rule out that its cluster has data, or replaces a lost directory.
	PhaseHeld Phase = "held"
	// PhaseEmpty knows of no data, and is ready to bootstrap Cluster as Member.
	PhaseEmpty Phase = "empty"
	// PhaseJoining has an empty directory, and waits for a cluster to join.
	PhaseJoining Phase = "joining"
	// PhaseRestoring has an empty directory, and restores the archive as Member. Cluster is what it has staged so far.
	PhaseRestoring Phase = "restoring"
	// PhaseWaiting waits for any other reason, and may have data.
	PhaseWaiting Phase = "waiting"
)

// ArchiveState is what a server has found in the backup archive. It is zero before the first check.
type ArchiveState uint64

// The states of an archive.
const ArchiveEmpty, ArchiveHasBackup ArchiveState = 1, 2

// Listed is a member of a described configuration.
type Listed struct {
	ID          raft.NodeID `json:"id"`
	Address     string      `json:"address,omitzero"`
	Incarnation uint64      `json:"incarnation,omitzero"` // zero until a leader has recorded it
	IsVoter     bool        `json:"is_voter,omitzero"`
	IsLeaving   bool        `json:"is_leaving,omitzero"`
}

// Description returns that of a running member with this record.
func (r Record) Description() Description {
	d := Description{
		Phase: PhaseRunning, Cluster: r.Cluster, Member: r.Member, Incarnation: r.Incarnation,
		Index: r.Membership.Index, HasLeader: r.HasLeader, Migration: r.Migration,
	}
	for _, m := range r.Membership.Members {
		d.Members = append(d.Members, Listed{
			ID: m.ID, Address: m.Address, Incarnation: m.Incarnation, IsVoter: m.Suffrage == raft.Voter,
			IsLeaving: m.Target == raft.NonMember || m.Suffrage == raft.NonMember,
		})
	}
	return d
}

// IsRunning reports whether the server's member runs.
func (d Description) IsRunning() bool { return d.Phase == PhaseRunning || d.Phase == PhaseHeld }

// HasLog reports whether it runs, and a leader has written its configuration.
func (d Description) HasLog() bool { return d.IsRunning() && d.Index > 0 }

// Self returns the server's own member.
func (d Description) Self() Lookup {
	return d.lookup(Listed{ID: d.Member, Incarnation: d.Incarnation})
}

// FindID returns how the configuration lists a member.
func (d Description) FindID(id raft.NodeID) Lookup {
	if i := slices.IndexFunc(d.Members, func(m Listed) bool { return m.ID == id }); i >= 0 {
		return d.lookup(d.Members[i])
	}
	return d.lookup(Listed{})
}

// FindAddress returns the member at the first of the addresses that has one.
func (d Description) FindAddress(addresses ...string) Lookup {
	var found Listed
	for _, address := range addresses {
		for _, m := range d.Members {
			// A member that is leaving may share its address with its replacement.
			if address != "" && strings.EqualFold(m.Address, address) && (found.ID == 0 || !m.IsLeaving) {
				found = m
			}
		}
		if found.ID != 0 {
			break
		}
	}
	return d.lookup(found)
}

func (d Description) lookup(m Listed) Lookup {
	return Lookup{Cluster: d.Cluster, Member: m.ID, Incarnation: m.Incarnation, Version: d.Index}
}

// RecordFor returns the record of a running peer, with the members that concern own: own's member, the one at its
// address, and those of its configuration. The record of a peer without a log has no members.
func (d Description) RecordFor(own Record) Record {
	r := Record{Cluster: d.Cluster, Member: d.Member, Incarnation: d.Incarnation, HasLeader: d.HasLeader}
	if !d.HasLog() {
		return r
	}
	r.Membership.Index = d.Index
	add := func(l Lookup, address string) {
		if l.Member != 0 && !r.Lists(l.Member) {
			m := raft.Member{ID: l.Member, Incarnation: l.Incarnation, Address: address}
			r.Membership.Members = append(r.Membership.Members, m)
		}
	}
	add(d.FindAddress(own.Address()), own.Address())
	add(d.FindID(own.Member), "")
	for _, m := range own.Membership.Members {
		add(d.FindID(m.ID), "")
	}
	if !r.Lists(own.Member) {
		r.Membership.Absent = own.Member
	}
	return r
}

// HashOfName stands for a server's name in a Description.
func HashOfName(name string) uint64 {
	sum := sha256.Sum256([]byte(name))
	return binary.LittleEndian.Uint64(sum[:])
}

// HashOfAddresses stands for a member list in a Description. It ignores order and case, and is zero for no list.
func HashOfAddresses(addresses []string) uint64 {
	if len(addresses) == 0 {
		return 0
	}
	all := strings.Fields(strings.ToLower(strings.Join(addresses, " ")))
	slices.Sort(all)
	return HashOfName(strings.Join(slices.Compact(all), " "))
}
