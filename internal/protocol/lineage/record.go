package lineage

import (
	"cmp"
	"fmt"

	"github.com/balsa-raft/balsa/raft"
)

// Record is what is known about the history in a data directory or an archive. A field that is not known is zero.
type Record struct {
	Cluster   uint64
	Previous  []uint64 // the clusters from which this one was restored, recovered or forced, oldest first
	Migration Migration

	Member      raft.NodeID
	Incarnation uint64
	Membership  Membership

	Log Log

	// Only a running member knows these about itself.
	Alone        bool // it has bootstrapped the cluster, and has been its only voter ever since
	FirstMeeting bool // it started without a record of the other side's directory, and has not checked it since
	HasLeader    bool
	// HeedsOtherClusters is for a member of a newly bootstrapped cluster. A cluster that dials its address may be the
	// original one even if it has another ID, as after a restore, so the member asks that cluster too.
	HeedsOtherClusters bool
}

// Migration is where etcd's history ends, in a cluster that was migrated from etcd.
type Migration struct{ Index, Term, Revision uint64 }

// Membership is the latest configuration of a log. Its Index is zero while that is the initial one, or not known.
type Membership struct {
	raft.ConfigurationAt
	// Complete means that Members has all members. A peer responds about only one, which is in Members or Absent.
	Complete bool
	Absent   raft.NodeID
}

// MembershipOf returns a complete membership.
func MembershipOf(c raft.ConfigurationAt) Membership {
	return Membership{ConfigurationAt: c, Complete: true}
}

// WithMembers returns r with a complete membership, for a configuration whose index is not known.
func (r Record) WithMembers(c raft.Configuration) Record {
	r.Membership = MembershipOf(raft.ConfigurationAt{Configuration: c})
	return r
}

// OfDirectories returns the record of a cluster of which only the members' incarnations are known.
func OfDirectories(incarnations []uint64) Record {
	var c raft.Configuration
	for _, i := range incarnations {
		c.Members = append(c.Members, raft.Member{Incarnation: i})
	}
	return Record{}.WithMembers(c)
}

// OfCluster returns the record of a cluster of which only the ID and the members' incarnations are known.
func OfCluster(id uint64, incarnations []uint64) Record {
	r := OfDirectories(incarnations)
	r.Cluster = id
	return r
}

// Log is what is known about the entries of a log.
type Log struct {
	Group        raft.GroupID // of Last and Entries
	Last         Position     // zero means empty if there are Fingerprints, and otherwise not known
	Fingerprints []Fingerprint
	Entries      []Entry
}

// Position identifies a log entry. Recovery plans and log reports have it as JSON.
type Position struct {
	Term  raft.Term  `json:"term"`
	Index raft.Index `json:"index"`
}

// Compare orders two logs as an election does.
func (p Position) Compare(q Position) int {
	return cmp.Or(cmp.Compare(p.Term, q.Term), cmp.Compare(p.Index, q.Index))
}

// Reaches reports whether a log that ends at p can have the entry at q.
func (p Position) Reaches(q Position) bool { return p.Term >= q.Term && p.Index >= q.Index }

func (p Position) String() string { return fmt.Sprintf("term %d, index %d", p.Term, p.Index) }

// Entry has the checksums of any entry, as an archive stores them for the end of each object.
type Entry struct {
	Position
	Hash         string // of its data; all no-ops have the same
	Command      string // the Hash of the last command up to here
	FirstCommand uint32 // see FirstCommand
}

// Matches reports whether two entries agree in all that is known of both.
func (e Entry) Matches(o Entry) bool {
	agree := func(a, b string) bool { return a == "" || b == "" || a == b }
	return e.Position == o.Position && agree(e.Hash, o.Hash) && agree(e.Command, o.Command)
}

// IsSame is Matches, but requires that the entries' data was compared.
func (e Entry) IsSame(o Entry) bool { return e.Hash != "" && o.Hash != "" && e.Matches(o) }

func (e Entry) isCommand() bool { return e.Hash != "" && e.Hash == e.Command }
