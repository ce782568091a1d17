package revert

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

// Host is what a Detector needs of its member.
type Host interface {
	Identity() directory.Identity
	// Halt stops the member, because its directory must not be used again.
	Halt(err error)
}

// Config is the directory of a Detector.
type Config struct {
	FS     vfs.FS
	Dir    string
	Logger *slog.Logger
	Host   Host
	// Report returns the result of LogReport, given the stamps and the fingerprints.
	Report func(datadir.RevertEvidence) []byte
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
	// startsMax bounds the stored starts. The oldest is dropped, and stamps of it are no longer checked.
	startsMax = 256
	// peerStampsMax bounds the peers whose stamps are kept. The first is dropped, until it sends another one.
	peerStampsMax = 1 << 10
)

// Detector finds out whether this member's directory was reverted, and helps its peers to do so. It implements
// stamp.Tracker, and owns the files "history" (datadir.RevertEvidence) and "stopped".
//
// Suppose that a member has run as start A, and that its directory was copied at WAL position 400. It went on to
// position 900, and a peer has kept the stamp (900, A). Then the copy is put back, and runs as start B:
//
//	starts    A after position 0, B after position 400
//
// The peer returns (900, A) in the next handshake. Either the WAL ends before 900, or B has written that position. Both
// prove that a durable batch is lost, so the member stops.
type Detector struct {
	config   Config
	starts   []datadir.Start // constant after RecordStart; the last is this start
	position atomic.Uint64   // WAL position of the writer's latest batch; zero before the first

	mu         sync.Mutex            // never held during I/O
	peers      []datadir.PeerStamp   // what this member returns to each peer in a handshake
	commits    []datadir.Commit      // see commit.go
	prints     []lineage.Fingerprint // of its own committed entries, oldest first: see fork.go
	unsaved    []lineage.Fingerprint // see unsaved.go
	forks      []fork
	forked     atomic.Bool // forks may not be empty
	peerPrints []peerPrints
	dirty      bool // the evidence has changed since the last Flush

	markerMu sync.Mutex // guards stopped, and its file
	stopped  datadir.Stopped
	reverted atomic.Bool // stopped.Reverts is not empty

	diverged sync.Map // the incarnations of the peers that a majority has decided against, by raft.NodeID

	failing bool // the last Flush has failed, and has logged that; owned by its caller
}

var (
	_ stamp.Tracker     = (*Detector)(nil)
	_ stamp.Directories = (*Detector)(nil)
)

// Open reads why the member has stopped. Unless there is a RevertError, call RecordStart next.
func Open(c Config) (*Detector, error) {
	stopped, err := datadir.ReadStopped(c.FS, c.Dir, c.identity())
	d := &Detector{config: c, stopped: stopped}
	d.reverted.Store(len(stopped.Reverts) > 0)
	return d, c.ignoreCorrupt(err)
}

// RecordStart durably records this start, whose stamps the next start would not recognize without that.
func (d *Detector) RecordStart(start datadir.Start) error {
	c := &d.config
	stored, err := datadir.ReadRevertEvidence(c.FS, c.Dir, c.identity())
	if err := c.ignoreCorrupt(err); err != nil {
		return err
	}
	stored.Starts = withStart(stored.Starts, start)
	d.starts, d.peers, d.commits, d.prints = stored.Starts, stored.Peers, stored.Commits, stored.Fingerprints
	return stored.Write(c.FS, c.Dir, c.identity())
}

// WriteStarts writes the starts again, for a directory that has just been assigned to a cluster.
func (d *Detector) WriteStarts(disk vfs.FS, id datadir.Identity) error {
	return datadir.RevertEvidence{Starts: d.starts}.Write(disk, d.config.Dir, id)
}

// EndAt records that no start has written the positions that a rebuilt WAL skips. Otherwise a directory that is
// both reverted and corrupt, as a copy of a running member can be, would appear current.
func EndAt(fsys vfs.FS, dir string, id datadir.Identity, position uint64) error {
	stored, err := datadir.ReadRevertEvidence(fsys, dir, id)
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

// Flush writes the evidence if it has changed. A failure is not fatal, because outdated evidence is still true.
func (d *Detector) Flush() {
	d.mu.Lock()
	if !d.dirty && !d.failing {
		d.mu.Unlock()
		return
	}
	stored := datadir.RevertEvidence{Starts: d.starts, Peers: slices.Clone(d.peers), Commits: slices.Clone(d.commits)}
	stored.Fingerprints = slices.Clone(d.prints)
	d.dirty = false
	d.mu.Unlock()
	err := stored.Write(d.config.FS, d.config.Dir, d.config.identity())
	if err != nil && !d.failing {
		d.config.Logger.Warn("failed to write the history file; a reverted peer may go undetected after a restart",
			"error", err)
	}
	d.failing = err != nil
}

// Forget drops the evidence of a removed group.
func (d *Detector) Forget(id raft.GroupID) {
	d.mu.Lock()
	if i, ok := d.findCommit(id); ok {
		d.commits, d.dirty = slices.Delete(d.commits, i, i+1), true
	}
	d.prints, d.unsaved = withoutGroup(d.prints, id), withoutGroup(d.unsaved, id)
	for i := range d.peerPrints {
		d.peerPrints[i].prints = withoutGroup(d.peerPrints[i].prints, id)
	}
	d.forks = slices.DeleteFunc(d.forks, func(f fork) bool { return f.group == id })
	d.mu.Unlock()
	d.markerMu.Lock()
	defer d.markerMu.Unlock()
	if i := slices.IndexFunc(d.stopped.LostWrites, func(l datadir.LostWrite) bool { return l.Group == id }); i >= 0 {
		d.stopped.LostWrites = slices.Delete(d.stopped.LostWrites, i, i+1)
		d.writeMarker()
	}
}
