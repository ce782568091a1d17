package directory

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// A WAL that is corrupt at startup moves to corrupt/wal-N, and a new one is built from each group's entries up to the
// first that is lost. Later entries stay readable in the old one, because they may be the last copies.
//
// The old WAL's summary is written first. The name of that file records the progress of the rebuild, so that a start
// after a crash resumes it.
const (
	WhileMoving     = "summary.moving"     // some segments may still be in the directory wal
	WhileRebuilding = "summary.rebuilding" // the directory wal has a part of the new WAL
	WhenRebuilt     = "summary"

	oldWALFormat = "wal-%08d"
)

// OldWALs returns the directories of old WALs, the newest last.
func OldWALs(fsys vfs.FS, dir string) (dirs []string, next string, _ error) {
	names, err := fsys.List(fspath.Join(dir, datadir.EvidenceDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, "", err
	}
	last := 0
	for _, name := range names {
		var n int
		if _, err := fmt.Sscanf(name, oldWALFormat, &n); err == nil && name == fmt.Sprintf(oldWALFormat, n) {
			dirs, last = append(dirs, fspath.Join(dir, datadir.EvidenceDir, name)), n
		}
	}
	return dirs, fspath.Join(dir, datadir.EvidenceDir, fmt.Sprintf(oldWALFormat, last+1)), nil
}

// UnfinishedRebuild returns the summary of a rebuild that was interrupted, or "".
func UnfinishedRebuild(fsys vfs.FS, dir string) (string, error) {
	dirs, _, err := OldWALs(fsys, dir)
	if len(dirs) == 0 {
		return "", err
	}
	old := dirs[len(dirs)-1]
	// A power loss must not bring back an earlier name after this process has acted on the current one.
	if err := fsys.SyncDir(old); err != nil {
		return "", err
	}
	names, err := fsys.List(old)
	for _, name := range []string{WhileRebuilding, WhileMoving} {
		if slices.Contains(names, name) {
			return fspath.Join(old, name), nil
		}
	}
	return "", err
}

// WithInitialMembers reads the records of initial members from the summary, because they cannot be fetched from a peer.
type WithInitialMembers struct{ *wal.Salvaged }

// Entries implements EntrySource.
func (s WithInitialMembers) Entries(g raft.GroupID, from, to raft.Index, bytesMax uint64) ([]raft.Entry, error) {
	if summary := s.Group(g); IsInitialMembers(summary.Recovered) && summary.Members.Index == 1 {
		return InitialMembersSave(g, summary.Members.Data).Entries, nil
	}
	return s.Salvaged.Entries(g, from, to, bytesMax)
}

// EntrySource is a WAL, intact or salvaged.
type EntrySource interface {
	Entries(g raft.GroupID, from, to raft.Index, bytesMax uint64) ([]raft.Entry, error)
}

// CopyLogs writes the given part of each group's log to an empty WAL.
func CopyLogs(to *wal.Log, from EntrySource, logs []wal.Recovered) error {
	const batchBytes = 1 << 20
	var batch []wal.Save
	var size uint64
	for _, l := range logs {
		batch = append(batch, wal.Save{
			Group: l.Group, HardState: l.HardState, First: l.FirstIndex, BaseTerm: l.BaseTerm, Reset: true,
		})
		for next := l.FirstIndex; next <= l.LastIndex; {
			es, err := from.Entries(l.Group, next, l.LastIndex, batchBytes)
			if err != nil {
				return err
			}
			batch = append(batch, wal.Save{Group: l.Group, HardState: l.HardState, Entries: es})
			for i := range es {
				next, size = next+1, size+es[i].Size()
			}
			if size >= batchBytes {
				if err := to.Append(batch); err != nil {
					return err
				}
				batch, size = nil, 0
			}
		}
	}
	return to.Append(batch)
}
