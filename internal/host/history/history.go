package history

import (
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/stamp"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// Host is what a History needs of its member.
type Host interface {
	Identity() directory.Identity
	// Halt stops the member, because its directory must not be used again.
	Halt(err error)
}

// Config is the directory of a History.
type Config struct {
	FS     vfs.FS
	Dir    string
	Logger *slog.Logger
	Host   Host
	// Report returns the result of LogReport, given the stamps and the fingerprints.
	Report func(datadir.History) []byte
}

func (c *Config) identity() datadir.Identity { return datadir.Identity(c.Host.Identity()) }

// ignoreCorrupt returns nil for a corrupt file, without which the member is only less protected.
func (c *Config) ignoreCorrupt(err error) error {
	if errors.Is(err, datadir.ErrCorrupt) {
		c.Logger.Warn("ignored a corrupt file in the data directory", "error", err)
		return nil
	}
	return err
}

const (
	// startsMax bounds the starts in the history. The oldest is dropped, and stamps of it are no longer checked.
	startsMax = 256
	// peerStampsMax bounds the peers whose stamps are kept. The first is dropped, until it sends another one.
	peerStampsMax = 1 << 10
)

// History implements stamp.Tracker, and owns the files "history" and "stopped".
type History struct {
	config   Config
	starts   []datadir.Start // constant after RecordStart; the last is this start
	position atomic.Uint64   // WAL position of the writer's latest batch; zero before the first

	mu         sync.Mutex // never held during I/O
	peers      []datadir.PeerStamp
	commits    []datadir.Commit
	prints     []lineage.Fingerprint
	unsaved    []lineage.Fingerprint // see unsaved.go
	forks      []fork
	forked     atomic.Bool // forks may not be empty
	peerPrints []peerPrints
	dirty      bool

	markerMu sync.Mutex // guards stopped, and its file
	stopped  datadir.Stopped
	reverted atomic.Bool // stopped.Reverts is not empty

	diverged sync.Map // the incarnations of the peers that a majority has decided against, by raft.NodeID

	failing bool // owned by the caller of Flush
}

var (
	_ stamp.Tracker     = (*History)(nil)
	_ stamp.Directories = (*History)(nil)
)

// Open reads why the member has stopped. Unless there is a RevertError, call RecordStart next.
func Open(c Config) (*History, error) {
	stopped, err := datadir.ReadStopped(c.FS, c.Dir, c.identity())
	y := &History{config: c, stopped: stopped}
	y.reverted.Store(len(stopped.Reverts) > 0)
	return y, c.ignoreCorrupt(err)
}

// RecordStart durably records this start, whose stamps the next start would not recognize without that.
func (y *History) RecordStart(start datadir.Start) error {
	c := &y.config
	stored, err := datadir.ReadHistory(c.FS, c.Dir, c.identity())
	if err := c.ignoreCorrupt(err); err != nil {
		return err
	}
	stored.Starts = withStart(stored.Starts, start)
	y.starts, y.peers, y.commits, y.prints = stored.Starts, stored.Peers, stored.Commits, stored.Fingerprints
	return stored.Write(c.FS, c.Dir, c.identity())
}

// WriteStarts writes the starts again, for a directory that has just been assigned to a cluster.
func (y *History) WriteStarts(disk vfs.FS, id datadir.Identity) error {
	return datadir.History{Starts: y.starts}.Write(disk, y.config.Dir, id)
}

// EndAt records that no start has written the positions that a rebuilt WAL skips. Otherwise a directory that is
// both reverted and corrupt, as a copy of a running member can be, would appear current.
func EndAt(fsys vfs.FS, dir string, id datadir.Identity, position uint64) error {
	stored, err := datadir.ReadHistory(fsys, dir, id)
	if err != nil && !errors.Is(err, datadir.ErrCorrupt) {
		return err
	}
	stored.Starts = withStart(stored.Starts, datadir.Start{Position: position})
	return stored.Write(fsys, dir, id)
}

// withStart appends a start. It drops those that wrote nothing, or a crash loop would displace all others.
func withStart(starts []datadir.Start, next datadir.Start) []datadir.Start {
	starts = slices.DeleteFunc(starts, func(s datadir.Start) bool { return s.Position >= next.Position })
	return append(starts[max(0, len(starts)+1-startsMax):], next)
}

// Flush writes the history if it has changed. A failure is not fatal, because an outdated history is still true.
func (y *History) Flush() {
	y.mu.Lock()
	if !y.dirty && !y.failing {
		y.mu.Unlock()
		return
	}
	stored := datadir.History{Starts: y.starts, Peers: slices.Clone(y.peers), Commits: slices.Clone(y.commits)}
	stored.Fingerprints = slices.Clone(y.prints)
	y.dirty = false
	y.mu.Unlock()
	err := stored.Write(y.config.FS, y.config.Dir, y.config.identity())
	if err != nil && !y.failing {
		y.config.Logger.Warn("failed to write the history file; a reverted peer may go undetected after a restart",
			"error", err)
	}
	y.failing = err != nil
}

// Forget drops the history of a removed group.
func (y *History) Forget(id raft.GroupID) {
	y.mu.Lock()
	if i, ok := y.findCommit(id); ok {
		y.commits, y.dirty = slices.Delete(y.commits, i, i+1), true
	}
	y.prints, y.unsaved = withoutGroup(y.prints, id), withoutGroup(y.unsaved, id)
	for i := range y.peerPrints {
		y.peerPrints[i].prints = withoutGroup(y.peerPrints[i].prints, id)
	}
	y.forks = slices.DeleteFunc(y.forks, func(f fork) bool { return f.group == id })
	y.mu.Unlock()
	y.markerMu.Lock()
	defer y.markerMu.Unlock()
	if i := slices.IndexFunc(y.stopped.LostWrites, func(l datadir.LostWrite) bool { return l.Group == id }); i >= 0 {
		y.stopped.LostWrites = slices.Delete(y.stopped.LostWrites, i, i+1)
		y.writeMarker()
	}
}
