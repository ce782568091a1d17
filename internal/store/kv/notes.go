package kv

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/internal/store/auth"
)

// Notes are the metadata records on the disk: everything in a snapshot other than keys. There is one note for
// the members, one for the alarms, one for the grant count and the primary lessor, and one per lease. After the first
// auth command there is also one for the auth settings, and one per user and role. After a restore or a
// recovery there is one for the history.
const (
	noteMembers = "members"
	noteAlarms  = "alarms"
	noteGrants  = "grants"
	noteLeases  = "lease/" // followed by the grant number, in 8 bytes
	noteHistory = "restored"
	noteAuth    = "auth"
	noteRoles   = "role/" // followed by the name
	noteUsers   = "user/" // followed by the name
)

// dirtyNotes tracks which notes have changed since the last commit.
type dirtyNotes struct {
	members, alarms, grants bool
	history                 bool
	leases                  map[uint64]struct{} // by grant
	auth                    *auth.State         // the auth state that the stored notes reflect; nil: none
}

// mark marks the notes that a command may change. It does not matter whether the command is rejected.
func (n *dirtyNotes) mark(c *Command) {
	switch {
	case c.Publish != nil, c.PeerURLs != nil, c.Forget != nil:
		n.members = true
	case c.Alarm != nil:
		n.alarms = true
	case c.LeaseGrant != nil, c.KeepLeases != nil:
		n.grants = true
	case c.NewHistory != nil:
		n.grants, n.history = true, true
	}
}

// allNotes marks all notes of a newly built state as dirty.
func (s *state) allNotes() dirtyNotes {
	n := dirtyNotes{members: len(s.members) > 0, alarms: s.alarms.requests > 0, grants: !s.leases.empty()}
	n.history = true
	n.leases = map[uint64]struct{}{}
	s.leases.byGrant.Scan(func(grant uint64, _ *lease) bool {
		n.leases[grant] = struct{}{}
		return true
	})
	return n
}

// encodeNotes returns the current contents of the dirty notes.
func (s *state) encodeNotes(n dirtyNotes) (all []DiskNote) {
	if n.members {
		all = append(all, DiskNote{noteMembers, s.appendMembers(nil)})
	}
	if n.alarms && s.alarms.requests > 0 { // the only request may have been rejected
		all = append(all, DiskNote{noteAlarms, s.alarms.append(nil)})
	}
	if n.grants && !s.leases.empty() {
		b := binary.AppendUvarint(nil, s.leases.granted)
		b = binary.AppendUvarint(b, s.leases.lessor.Member)
		all = append(all, DiskNote{noteGrants, binary.AppendUvarint(b, s.leases.lessor.Token)})
	}
	if n.history && s.newHistory != nil {
		all = append(all, DiskNote{noteHistory, appendHistory(nil, s.newHistory)})
	}
	for grant := range n.leases {
		note := DiskNote{Name: leaseNote(grant)}
		if l, ok := s.leases.byGrant.Get(grant); ok {
			note.Value = binary.AppendUvarint(binary.AppendVarint(nil, l.ID), uint64(l.TTL))
		}
		all = append(all, note)
	}
	if s.auth != n.auth {
		all = s.appendAuthNotes(all, n.auth)
	}
	return all
}

// appendAuthNotes appends the notes of the users and roles that have changed since an earlier state.
func (s *state) appendAuthNotes(all []DiskNote, since *auth.State) []DiskNote {
	if since == nil {
		since = emptyAuth
	}
	all = append(all, DiskNote{noteAuth, appendAuth(nil, s.auth)})
	users, roles := s.auth.Changed(since)
	for _, name := range roles {
		note := DiskNote{Name: noteRoles + name}
		if r, ok := s.auth.Role(name); ok {
			note.Value = appendRole(nil, &r)
		}
		all = append(all, note)
	}
	for _, name := range users {
		note := DiskNote{Name: noteUsers + name}
		if u, ok := s.auth.User(name); ok {
			note.Value = appendUser(nil, &u)
		}
		all = append(all, note)
	}
	return all
}

// markLease marks the note of a granted or revoked lease as dirty.
func (s *Store) markLease(grant uint64) {
	n := &s.backend.notes
	if n.leases == nil {
		n.leases = map[uint64]struct{}{}
	}
	n.leases[grant] = struct{}{}
}

func leaseNote(grant uint64) string {
	return string(binary.BigEndian.AppendUint64([]byte(noteLeases), grant))
}

// appendMembers appends each member's published attributes, followed by its peer URLs.
func (s *state) appendMembers(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(s.members)))
	for _, m := range s.membersSorted() {
		b = appendPublish(b, &m)
		b = appendURLs(b, m.PeerURLs)
	}
	return b
}

// readNotes loads the notes into the state.
func (s *state) readNotes(disk Disk) error {
	var users auth.Parts
	err := disk.Notes(func(name string, value []byte) error {
		d := decoder{rest: value}
		switch {
		case name == noteMembers:
			for range d.count(3) {
				m := *d.publish()
				m.PeerURLs = d.urls()
				s.members[m.ID] = m
			}
		case name == noteAlarms && string(value) == "\x00\x00":
			return nil // 0.2.0 wrote this if the first request was rejected
		case name == noteAlarms:
			l := snapshotLoader{state: *s}
			l.alarmsBlock(&d)
			s.alarms = l.alarms
		case name == noteGrants:
			s.leases.granted, s.leases.lessor = d.uvarint(), Keeper{Member: d.uvarint(), Token: d.uvarint()}
		case strings.HasPrefix(name, noteLeases) && len(name) == len(noteLeases)+8:
			grant := binary.BigEndian.Uint64([]byte(name[len(noteLeases):]))
			s.leases.add(Lease{ID: d.varint(), TTL: int64(d.uvarint()), Grant: grant})
		case name == noteHistory:
			s.newHistory = d.history()
		case name == noteUnfinished:
			s.backend.unfinished = d.byte() != 0
		case name == noteAuth:
			d.auth(&users)
		case strings.HasPrefix(name, noteRoles):
			users.Roles = append(users.Roles, d.role(name[len(noteRoles):]))
		case strings.HasPrefix(name, noteUsers):
			users.Users = append(users.Users, d.user(name[len(noteUsers):]))
		default:
			return fmt.Errorf("unknown metadata record %q: a newer version of Balsa wrote it; use that version", name)
		}
		if d.err == nil && len(d.rest) > 0 {
			d.fail("%d bytes follow its end", len(d.rest))
		}
		if d.err != nil {
			return fmt.Errorf("metadata record %q: %w", name, d.err)
		}
		return nil
	})
	if err != nil || users.Revision == 0 {
		return err
	}
	s.auth, err = auth.Restore(users)
	return err
}
