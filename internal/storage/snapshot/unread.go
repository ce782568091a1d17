package snapshot

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/balsa-raft/balsa/raft"
)

// MarkUnread durably records that an on-disk state machine has restored only a part of the snapshot m. Its files may
// have the snapshot's index nevertheless, so the next start must not resume from them.
func (s *Store) MarkUnread(m Meta) error {
	name := m.key().name() + unreadSuffix
	s.mu.Lock()
	g := s.groupLocked(m.Group)
	if !slices.Contains(g.unread, name) {
		g.unread = append(g.unread, name)
	}
	s.mu.Unlock()
	f, err := s.fs.Create(s.path(name))
	if err == nil {
		err = errors.Join(f.Sync(), f.Close())
	}
	if err == nil || errors.Is(err, fs.ErrExist) {
		err = s.fs.SyncDir(s.dir)
	}
	if err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	return nil
}

// HasUnread reports whether MarkUnread was called for a group, by any process, and ClearUnread was not.
func (s *Store) HasUnread(id raft.GroupID) bool { return len(s.unreadOf(id)) > 0 }

// ClearUnread undoes MarkUnread. Call it once the group's state machine has restored and synced a whole snapshot.
func (s *Store) ClearUnread(id raft.GroupID) error {
	names := s.unreadOf(id)
	if len(names) == 0 {
		return nil
	}
	for _, name := range names {
		if err := s.removeFile(name); err != nil {
			return err
		}
	}
	if err := s.fs.SyncDir(s.dir); err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.groupLocked(id).unread = nil
	return nil
}

func (s *Store) unreadOf(id raft.GroupID) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if g := s.groups[id]; g != nil {
		return g.unread
	}
	return nil
}
