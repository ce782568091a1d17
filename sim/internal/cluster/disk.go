package cluster

import (
	"path"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/vfs/memfs"
	"github.com/balsa-raft/balsa/wal"
)

const (
	DataDir      = "data"
	LogDir       = "data/wal"
	SnapshotsDir = "data/snapshots"
	SummaryFile  = "data/wal-summary"
	MirrorDir    = "data/mirror"
	EvidenceDir  = "data/corrupt"

	Group      = raft.GroupID(1) // the first group; only the workload "groups" has further ones
	BlockBytes = 4096            // each frame of the log takes a multiple of it
)

// Disk is what of a member outlives its process.
type Disk struct {
	FS       *memfs.FS
	Embedded any        // the disk of an embedder's state machine that keeps its state, or nil
	Keeps    raft.Index // the last command that is durable in the register's own journal

	Slow      time.Duration // what an operation takes at most, while SlowUntil lies ahead
	SlowUntil time.Duration
	Takes     time.Duration // what each operation takes; zero: it is quick

	Told  time.Duration // the longest promise that the member has given a leader
	Bound time.Duration // the longest one that earlier incarnations had given

	Rotten        bool // a file was corrupted, and the member has not healed yet (check/repair.go)
	RottenLog     bool // one of those files is a WAL segment
	MayReport     bool // a file was corrupted or a read has failed, at any time
	RottenJournal bool // bytes of the register's own journal are corrupt
	JournalHadRot bool // they were, or a sync of it failed, and the register was not restored since
	Refuses       bool // the corruption is beyond repair

	IsFull  bool // its space is limited
	NoNames bool // there is no space for the name of another file
	Full    int  // how often its space was limited
	WasFull int  // the last incarnation that was given space

	// What stays when the host removes the group, or repairs its log. Package check compares.
	Removing bool           // it has started to, and has not joined the group again; what is on disk may be gone or not
	Promised raft.HardState // the member's, when the group was last removed
	Former   []Folder       // what there was before each removal or repair
	Outgrown int            // how many of those the log has caught up with

	// What its log must hold. Package check compares.
	Durable Image
	Kept    kept
	Saving  []wal.Save   // given to the log and not known to be durable: a crash may or may not leave it there
	Writes  int          // to the log, since a save started
	Tail    string       // the segment that was written to last
	Rolls   []raft.Index // the first entry of each segment, if the save that started the segment had any
}

func NewDisk() Disk { return Disk{FS: memfs.New(), Durable: Image{First: 1}} }

// Folder is what a data directory holds.
type Folder struct {
	Snapshot snapshot.Meta
	Log      Image
}

// OldFolder is a data directory that a server had before, or one that it has and does not use for now.
type OldFolder struct {
	Disk     Disk
	Identity host.Identity
	Joins    bool
	Has      Folder
}

// kept is what package check knows of the snapshots on a disk.
type kept struct {
	Stale  bool          // the directory has changed since it was looked at
	Newest snapshot.Meta // the newest that a crash would leave; zero: none
}

// OfSnapshots reports whether a file or directory belongs to the snapshots.
func OfSnapshots(name string) bool { return strings.HasPrefix(name, SnapshotsDir) }

// Contents returns the bytes of a file, or nil if it cannot be read.
func Contents(fs *memfs.FS, name string) []byte {
	f, err := fs.Open(name)
	if err != nil {
		return nil
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil
	}
	b := make([]byte, size)
	if _, err := f.ReadAt(b, 0); err != nil {
		return nil
	}
	return b
}

// Files returns the paths of all files under a directory that are not empty.
func Files(fs *memfs.FS, dir string) (files []string) {
	names, _ := fs.List(dir)
	for _, name := range names {
		name = path.Join(dir, name)
		if f, err := fs.Open(name); err != nil {
			files = append(files, Files(fs, name)...)
		} else if size, _ := f.Size(); f.Close() == nil && size > 0 {
			files = append(files, name)
		}
	}
	return files
}

// Twin returns the other copy of a metadata file, or "" if the file is not kept twice.
func Twin(name string) string {
	if strings.HasSuffix(name, ".new") || path.Dir(name) == MirrorDir+"/snapshots" { // those outlive their originals
		return ""
	}
	if rest, ok := strings.CutPrefix(name, MirrorDir); ok {
		return DataDir + rest
	}
	rest := strings.TrimPrefix(name, DataDir)
	if slices.Contains([]string{"/identity", "/epoch", "/promise"}, rest) || path.Dir(rest) == "/removed" {
		return MirrorDir + rest
	}
	return ""
}

// Tamper gives f the member's disk, without the hooks and faults of its process.
func (m *Member) Tamper(f func(fs *memfs.FS) error) {
	m.Disk.FS.SetHook(nil)
	if err := f(m.Disk.FS); err != nil {
		m.W.Fail("Assertion", "n%d's disk cannot be corrupted: %v", m.ID, err)
	}
	if m.Disk.Kept.Stale = true; m.Up {
		m.Disk.FS.SetHook(m.hook)
	}
}
