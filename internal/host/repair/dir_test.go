package repair

import (
	"log/slog"
	"path"
	"testing"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

func expect[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: %v, want %v", what, got, want)
	}
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// member is a Host that ignores all reports.
type member struct{}

func (member) Identity() directory.Identity { return directory.Identity{Member: 1} }
func (member) RepairOnline(error)           {}
func (member) CheckLog(error)               {}
func (member) LogDeleted(raft.GroupID)      {}
func (member) GroupDeleted(raft.GroupID)    {}
func (member) Repaired()                    {}

func openDir(t *testing.T, fsys *memfs.FS) *Dir {
	d := New(Config{FS: fsys, Dir: "data", ID: 1, Logger: slog.New(slog.DiscardHandler)}, member{})
	snapshots, err := snapshot.Open(fsys, path.Join("data", datadir.SnapshotsDir), snapshot.Options{})
	noError(t, err)
	options := wal.Options{ID: 1, SegmentBytes: 64 << 10, Summary: path.Join("data", datadir.SummaryName)}
	_, err = d.OpenLog(options, false, snapshots, nil)
	noError(t, err)
	noError(t, d.FinishRemovals())
	return d
}

var vote = raft.HardState{CurrentTerm: 3, VotedFor: 2}

// appendEntries gives group 1 a vote, and entries of term 2.
func appendEntries(t *testing.T, d *Dir, n raft.Index) {
	save := wal.Save{Group: 1, HardState: vote, First: 1}
	for i := range n {
		save.Entries = append(save.Entries, raft.Entry{Index: i + 1, Term: 2, Type: raft.EntryCommand})
	}
	noError(t, d.log.Append([]wal.Save{save}))
}
