// Package recovery plans the recovery from a permanent loss of quorum (ADR 29). Each survivor's data directory is
// described in a Report. NewPlan chooses one of them to become a new cluster, and Plan.Apply carries that out on each
// directory. Package offline adds what only the server needs: its keys and its revision.
package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// ID is a cluster, member, group or incarnation. It is hexadecimal in JSON, where tools would round a 64-bit number.
type ID uint64

func (id ID) String() string { return strconv.FormatUint(uint64(id), 16) }

// MarshalText implements encoding.TextMarshaler.
func (id ID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *ID) UnmarshalText(b []byte) error {
	n, err := strconv.ParseUint(string(b), 16, 64)
	*id = ID(n)
	return err
}

// Position identifies a log entry.
type Position = lineage.Position

// Report describes the data directory of a stopped member.
type Report struct {
	Dir         string `json:"dir"`
	Cluster     ID     `json:"cluster"`
	Member      ID     `json:"member"`
	Incarnation ID     `json:"incarnation"`
	Fenced      bool   `json:"fenced,omitempty"`
	Diverged    bool   `json:"diverged,omitempty"`
	// Stopped means that the directory was reverted, or has a write that the cluster has lost.
	Stopped bool `json:"stopped,omitempty"`
	// LostWrite is the last entry that it knows to be committed, if the cluster has lost some of them.
	LostWrite raft.Index `json:"lost_write,omitempty"`
	// Migrated means that the member has left etcd, and has not received the state since.
	Migrated bool `json:"migrated,omitempty"`
	// Corrupt means that the member needs a repair from its peers.
	Corrupt bool `json:"corrupt,omitempty"`
	// Groups ascend by ID. The last one lists the cluster's members: the only one, or a host's group of all hosts.
	Groups []Group `json:"groups"`
	Store  *Store  `json:"store,omitempty"` // nil unless it is a server's directory
	// Fingerprints show whether one log is a prefix of another. A plan does not keep them.
	Fingerprints []lineage.Fingerprint `json:"fingerprints,omitempty"`
	// Replica means that the member is a learner that serves clients. It only changes the wording.
	Replica bool `json:"replica,omitempty"`
	// Pending means that a plan has created the directory, and that its member has never started.
	Pending bool `json:"pending,omitempty"`
	// BackupURL is the cluster's archive, without credentials. It may also be backuppolicy.None or UnknownBackupURL.
	BackupURL string `json:"backup_url,omitempty"`

	fencedBy ID // the successor of a fenced member's cluster; zero in a report that was read from a file
}

// UnknownBackupURL is the BackupURL of a directory whose record of it is unreadable.
const UnknownBackupURL = "unknown"

// IsFencedBy reports whether that cluster has fenced the member. Only a report from the directory itself knows.
func (r Report) IsFencedBy(cluster ID) bool { return r.fencedBy != 0 && r.fencedBy == cluster }

// Group is a member's log of one group.
type Group struct {
	ID        ID         `json:"id"`
	Last      Position   `json:"last"`
	Committed raft.Index `json:"committed"` // as far as the directory shows
	// Promised is where the log ended before corruption shortened it.
	Promised Position `json:"promised,omitzero"`
	// Reconfigured means that the membership has changed since the bootstrap.
	Reconfigured bool     `json:"reconfigured,omitempty"`
	Members      []Member `json:"members,omitempty"`
}

// Member is a member in the last configuration of a log.
type Member struct {
	ID          ID     `json:"id"`
	Incarnation ID     `json:"incarnation,omitempty"`
	Address     string `json:"address,omitempty"`
	Voter       bool   `json:"voter,omitempty"`
	OldVoter    bool   `json:"old_voter,omitempty"` // in a joint configuration

	// What a server has published.
	Name       string   `json:"name,omitempty"`
	ClientURLs []string `json:"client_urls,omitempty"`
	PeerURLs   []string `json:"peer_urls,omitempty"`

	isReplica bool // false in a report that was read from a file
}

// Label returns the member's name for a message, or its ID if it has none.
func (m Member) Label() string { return escape.Line(m.NameOrID()) }

// NameOrID is Label without escapes, for a flag or a file.
func (m Member) NameOrID() string { return cmp.Or(m.Name, m.ID.String()) }

// Store describes a server's keys after all of its log.
type Store struct {
	Revision int64 `json:"revision"`
	Keys     int64 `json:"keys"`
	Auth     bool  `json:"auth,omitempty"`
	// MayBeCopy means that the directory is not known to be the one in which the member has last run.
	MayBeCopy bool `json:"may_be_copy,omitempty"`
	// Unreadable describes what corruption has destroyed.
	Unreadable []string `json:"unreadable,omitempty"`
}

// Inspect reports on a data directory, without its state machine.
func Inspect(fsys vfs.FS, dir string) (Report, error) {
	f, err := host.ReadDataDir(fsys, dir)
	if err != nil {
		return Report{}, err
	}
	r := NewReport(fsys, dir, f.Identity)
	for _, d := range f.Groups {
		g := Group{ID: ID(d.ID), Last: Position{Term: d.LastTerm(), Index: d.Log.Last}, Committed: d.Snapshot.Index}
		g.Configure(d.Configuration.Configuration)
		if lost := d.Log.Former; !d.Log.IsOutgrown() {
			g.Promised, r.Corrupt = Position{Term: lost.LastTerm, Index: lost.LastIndex}, true
			g.Configure(lost.Members)
		}
		r.Groups = append(r.Groups, g)
	}
	s, _ := datadir.Inspect(fsys, dir) // ReadDataDir has done so too
	neverHadState := r.IsEmpty() && !s.Replacing && !r.Corrupt
	r.Migrated = s.HasEtcdFiles && neverHadState
	return r, nil
}

// NewReport returns a report without groups.
func NewReport(fsys vfs.FS, dir string, id host.Identity) Report {
	s, _ := datadir.Inspect(fsys, dir) // the caller has read the directory
	r := Report{
		Dir: dir, Cluster: ID(id.ClusterID), Member: ID(id.Member), Incarnation: ID(id.Incarnation),
		Fenced: s.Successor != 0, Stopped: len(s.Reverts)+len(s.LostWrites) > 0, Diverged: len(s.Divergences) > 0,
		Corrupt: s.LacksWAL, fencedBy: ID(s.Successor),
		Pending: s.Kind == datadir.Pending || s.Kind == datadir.Canceled,
	}
	if len(s.LostWrites) > 0 {
		r.LostWrite = s.LostWrites[0].Committed
	}
	return r
}

// Configure sets the members, unless c is empty.
func (g *Group) Configure(c raft.Configuration) {
	if len(c.Members) > 0 {
		g.Members, g.Reconfigured = nil, c.Change != 0
	}
	for _, m := range c.Members {
		g.Members = append(g.Members, Member{
			ID: ID(m.ID), Incarnation: ID(m.Incarnation), Address: m.Address,
			Voter: m.Suffrage == raft.Voter, OldVoter: m.Old == raft.Voter,
			isReplica: health.IsReplica(m),
		})
	}
}

// IsReplica reports whether the configuration from Configure has a member as a replica.
func (g Group) IsReplica(id ID) bool {
	return slices.ContainsFunc(g.Members, func(m Member) bool { return m.ID == id && m.isReplica && !m.Voter })
}

// Origin returns the origin of a cluster that is recovered from this directory, which must be a server's.
func (r Report) Origin() datadir.Origin {
	last := r.main().Last
	return datadir.Origin{
		Kind: datadir.Recovered, Index: uint64(last.Index), Term: uint64(last.Term), Revision: uint64(r.Store.Revision),
	}
}

// Incarnations returns those that the directory records of its cluster's members.
func (r Report) Incarnations() (all []uint64) {
	for _, m := range r.main().Members {
		if m.Incarnation != 0 {
			all = append(all, uint64(m.Incarnation))
		}
	}
	return all
}

func (r Report) main() Group {
	if len(r.Groups) == 0 {
		return Group{}
	}
	return r.Groups[len(r.Groups)-1]
}

func (r Report) group(id ID) Group {
	if i, ok := slices.BinarySearchFunc(r.Groups, id, func(g Group, id ID) int { return cmp.Compare(g.ID, id) }); ok {
		return r.Groups[i]
	}
	return Group{}
}

// member returns what this directory records of a member.
func (r Report) member(id ID) (m Member) {
	all := r.main().Members
	if i := slices.IndexFunc(all, func(m Member) bool { return m.ID == id }); i >= 0 {
		m = all[i]
	}
	if id == r.Member {
		m.Incarnation = cmp.Or(m.Incarnation, r.Incarnation)
	}
	return m
}

// IsEmpty reports whether no group has an entry.
func (r Report) IsEmpty() bool {
	return !slices.ContainsFunc(r.Groups, func(g Group) bool { return g.Last.Index > 0 })
}

func (r Report) unreadable() []string {
	if r.Store == nil {
		return nil
	}
	return r.Store.Unreadable
}

// mayHaveLossesOf reports whether r shows signs of data that corruption has destroyed in o. Equal summaries do not rule
// that out, because a lost range may hold one key or a million.
func (r Report) mayHaveLossesOf(o Report) bool {
	return len(o.unreadable()) > 0 && (!slices.Equal(r.unreadable(), o.unreadable()) || r.Store.Keys > o.Store.Keys)
}

// String summarizes the directory's contents in a line.
func (r Report) String() string {
	s := "log ends at " + r.main().Last.String()
	switch {
	case r.IsEmpty():
		s = "empty log"
	case len(r.Groups) > 1:
		s = fmt.Sprintf("groups: %d", len(r.Groups)-1)
	case r.Store != nil:
		s += fmt.Sprintf("; revision %d; keys: %d", r.Store.Revision, r.Store.Keys)
	}
	switch self := r.member(r.Member); {
	case r.Replica:
		s += "; replica"
	case self.ID != 0 && !self.Voter:
		s += "; learner"
	}
	if len(r.unreadable()) > 0 {
		s += "; partly unreadable"
	} else if r.Corrupt {
		s += "; has corrupt files"
	}
	if r.Diverged {
		s += "; diverged"
	}
	if r.LostWrite != 0 {
		s += fmt.Sprintf("; has committed entries, up to %d, that the last leader lacked", r.LostWrite)
	} else if r.Stopped {
		s += "; stopped after a revert"
	}
	if r.Fenced {
		s += "; fenced by an earlier plan"
	}
	return s
}
