package snapshot

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// Look opens the directory read-only: it does not even remove the files that Open would. The Store supports only
// Groups, List, Latest and Read. A missing directory has no snapshots.
func Look(fsys vfs.FS, dir string, o Options) (*Store, error) {
	s := newStore(fsys, dir, o)
	names, err := fsys.List(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("snapshot: %w", err)
	}
	for _, name := range names {
		p, suffix, ok := parseName(name)
		if !ok || suffix != "" {
			continue
		}
		e, err := s.inspect(p)
		if err != nil {
			return nil, err
		}
		s.groupLocked(p.group).insert(e)
	}
	return s, nil
}

// Groups returns the groups that have snapshots, ascending.
func (s *Store) Groups() (ids []raft.GroupID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(s.groups)) {
		if len(s.groups[id].entries) > 0 {
			ids = append(ids, id)
		}
	}
	return ids
}
