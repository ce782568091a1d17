package cluster

import (
	"path"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

const (
	DataDir      = "data"
	LogDir       = "data/wal"
	SnapshotsDir = "data/snapshots"
	SummaryFile  = "data/wal-summary"
	MirrorDir    = "data/mirror"
	EvidenceDir  = "data/corrupt"

	Group      = raft.GroupID(1) // the first group; only the workload "groups" has others
	BlockBytes = 4096            // the size of each log frame is a multiple of this
)

// Disk is the part of a member's state that outlives its process.
type Disk struct {
	FS       *memfs.FS
	Embedded any        // the disk of an embedder's durable state machine, or nil
	Keeps    raft.Index // the last command that is durable in the register's own journal

	Results map[raft.Index][]byte // the records of a durable state machine: see StoresResults

	Slow      time.Duration // the maximum latency of an operation, until SlowUntil
	SlowUntil time.Duration
	Takes     time.Duration // a fixed latency for each operation; zero if the disk is fast

	LeasePromised time.Duration // the longest lease promise that the member has given a leader
	Bound         time.Duration // the longest one that earlier incarnations gave

	Rotten         bool // a file was corrupted, and the member has not healed yet (check/repair.go)
	RottenLog      bool // one of those files is a WAL segment
	MayReport      bool // a file was corrupted or a read has failed, at any time
	RottenJournal  bool // bytes of the register's own journal are corrupt
	JournalHadRot  bool // they were, or a journal sync failed, and the register has not been restored since
	IsBeyondRepair bool // the corruption is beyond repair

	IsFull  bool // its capacity is limited
	NoNames bool // there is no space for another directory entry
	Full    int  // how many times its capacity was limited
	WasFull int  // the last incarnation during which space was freed again

	// State that survives a group removal or a log repair. Package check verifies it.
	Removing bool           // the removal has started and the group is not rejoined yet; its files may or may not exist
	Promised raft.HardState // the member's hard state when the group was last removed
	Lost     []DirContent   // the contents before each removal or repair
	Outgrown int            // how many of those the log has caught up with

	// What the log must contain. Package check verifies it.
	Durable Image
	Kept    snapshotCache
	Saving  []wal.Save   // submitted to the log but not known to be durable: it may or may not survive a crash
	Writes  int          // log writes since the last save started
	Tail    string       // the segment that was written to last
	Rolls   []raft.Index // the first entry of each segment, if the save that started the segment had any
}

func NewDisk() Disk { return Disk{FS: memfs.New(), Durable: Image{First: 1}} }

// DirContent is the content of a data directory.
type DirContent struct {
	Snapshot snapshot.Meta
	Log      Image
}

// OldDir is a data directory that a server used before, or that is temporarily set aside.
type OldDir struct {
	Disk     Disk
	Identity host.Identity
	Joins    bool
	Has      DirContent
}

// snapshotCache is package check's cached view of the snapshots on a disk.
type snapshotCache struct {
	Stale  bool          // the directory has changed since it was last read
	Newest snapshot.Meta // the newest that would survive a crash; zero if there is none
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

// Files returns the paths of all non-empty files under a directory.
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

// Tamper calls f with the member's disk, bypassing the hooks and faults of its process.
func (m *Member) Tamper(f func(fs *memfs.FS) error) {
	m.Disk.FS.SetHook(nil)
	if err := f(m.Disk.FS); err != nil {
		m.W.Fail("Assertion", "failed to corrupt n%d's disk: %v", m.ID, err)
	}
	if m.Disk.Kept.Stale = true; m.Up {
		m.Disk.FS.SetHook(m.hook)
	}
}
