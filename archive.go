package balsa

import (
	"context"
	"io"
	"time"

	"github.com/balsa-raft/balsa/internal/node"
)

// ObjectStore is where an Archive keeps its objects: a directory (DirStore), or a bucket. It must be safe for
// concurrent use, and return when ctx ends. Balsa verifies all data, and retries failed requests with backoff, unless
// their error wraps fs.ErrPermission. It needs no conditional writes. A call that is unusually slow is repeated while
// it is still in flight, and the first result is used.
//
// Names consist of letters, digits, "-" and "/". An object has up to about 8 MiB, or one larger command.
type ObjectStore interface {
	// Put stores an object atomically and durably. A name is only ever stored with the same data.
	Put(ctx context.Context, name string, data []byte) error
	// Get returns an object. If there is none, its error wraps fs.ErrNotExist.
	Get(ctx context.Context, name string) ([]byte, error)
	// List returns the full names of the objects in the directory prefix, which ends with a slash, in any order. It may
	// omit those that do not sort after the name after. If the store cannot be reached, it must return an error.
	List(ctx context.Context, prefix, after string) ([]string, error)
	// Delete removes an object. A missing one is no error.
	Delete(ctx context.Context, name string) error
}

// DirStore returns an ObjectStore in a directory, which the first backup creates. Its parent must exist before the
// cluster's first start. Any member can be the leader, so all of them need the same directory, such as an NFS mount. A
// relative path is resolved at once.
func DirStore(dir string) ObjectStore { return node.DirStore(dir) }

// Archive configures continuous backup: the leader takes full backups on a schedule, and archives the committed log.
// RestoreArchive restores any moment in it. Only Store is required.
//
//	config.Archive = &balsa.Archive{Store: balsa.DirStore("/mnt/backup")}
//
// Writes never wait for the archive. A full backup streams from StateMachine.Snapshot to the store: it needs no disk
// space, but the member takes no other snapshot meanwhile. See docs/embed/backup-restore.md.
//
// Once a store has had a backup, the members write nothing to it while it has none of their cluster, and report an
// error: its volume may not be mounted. Only for a DirStore can they tell that a store is a new one. After a change to
// another ObjectStore of your own, call Node.ArchiveNow.
type Archive struct {
	Store ObjectStore
	// FullInterval is the time between full backups. The default is 6 hours. One is also taken after 512 MiB of log, or
	// twice the size of the state if that is more.
	FullInterval time.Duration
	// LogInterval is the time between uploads of new log entries, and so about how much is lost with all disks. The
	// default is 2 seconds.
	LogInterval time.Duration
	// Retention is how far back a restore can go. The default is 7 days. At least two full backups are kept.
	Retention time.Duration
	// LogBytesMax is how much additional log each member keeps while the archive lags. Beyond it the archive gets a
	// gap, and continues with a full backup. The default is 256 MiB.
	LogBytesMax int64
	// Encrypt, if set, wraps the writer of each object's compressed data, as age.Encrypt does. Decrypt reverses that,
	// and is needed only for a restore. If it is set, the leader takes a full backup when it cannot decrypt the last
	// one. Otherwise call Node.ArchiveNow after a change of keys. Indexes, times and the member list are not encrypted.
	Encrypt func(io.Writer) (io.WriteCloser, error)
	Decrypt func(io.Reader) (io.Reader, error)
}

// ArchiveStatus is a member's view of its Archive. That of a follower lags by up to four LogIntervals.
type ArchiveStatus struct {
	Enabled bool
	History string // see ArchiveRange
	Index   Index  // the newest restorable entry
	// Newest is the newest restorable moment. It is the current time if everything is archived. It is zero if this
	// member knows no backup, or leads and has found that a restore would fail or take another history. Alert on its
	// age.
	Newest   time.Time
	LastFull time.Time // of the newest full backup
	// Gaps, Failures and UploadedBytes count since this member started.
	Gaps, Failures, UploadedBytes uint64
	Error                         string // why backups currently fail, or empty
	Conflict                      bool   // Error is about another cluster's history: see Archive.Promote
	// Checking means that the leader has yet to confirm that a restore reaches Newest, or a follower that it can write
	// to the archive.
	Checking bool
	// Reverts counts how often this member has started a new history because an earlier one has entries that the
	// cluster's log lacks, as after all disks were reverted. It counts since this member started.
	Reverts uint64
}

// ArchiveNow takes a full backup into Config.Archive, and returns when it is complete. Only the leader can: any other
// member fails with ErrNotLeader. It also fails if a restore would not take this cluster's history by default. It is
// the only way to start again in a store that has lost all backups of this cluster.
func (n *Node[C, R]) ArchiveNow(ctx context.Context) error { return n.internal().ArchiveNow(ctx) }
