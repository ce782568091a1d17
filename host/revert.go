package host

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/stamp"
	"github.com/balsa-raft/balsa/raft"
)

// Detection of a data directory that was reverted to an older copy (docs/adr/0026).
//
// A WAL batch is identified by its position and by the start that wrote it, as a Raft entry is by index and term. A
// member sends the stamp of its latest durable batch with its packets, and each peer returns the highest one in every
// handshake. If the WAL ends before that position, or another start wrote it, the directory has lost durable data.
//
// A member checks only itself, and stops only on proof: a stamp that is older than its history passes.

const (
	// startsMax bounds the starts in the history. The oldest is dropped, and stamps of it are no longer checked.
	startsMax = 256
	// peerStampsMax bounds the peers whose stamps are kept. The first is dropped, until it sends another one.
	peerStampsMax = 1 << 10
	// historyPeriods is how many calls of Preparer.Rest pass between two writes of the history while the WAL is busy.
	historyPeriods = 5
)

// history implements stamp.Tracker, and owns the files "history" and "stopped".
type history struct {
	host     *Host
	starts   []datadir.Start // constant after Open; the last is this start
	position atomic.Uint64   // WAL position of the writer's latest batch; zero before the first

	mu         sync.Mutex // never held during I/O
	peers      []datadir.PeerStamp
	commits    []datadir.Commit
	prints     []stamp.Fingerprint
	forks      []fork
	forked     atomic.Bool // forks may not be empty
	peerPrints []peerPrints
	dirty      bool

	markerMu sync.Mutex // guards stopped, and its file
	stopped  datadir.Stopped

	diverged sync.Map // the incarnations of the peers that a majority has decided against, by raft.NodeID

	// Owned by the preparer.
	periods int
	failing bool
}

var _ stamp.Directories = (*history)(nil)

// open fails if the directory is marked as reverted. Otherwise it durably records this start, whose stamps the next
// start would not recognize without that.
func (y *history) open(h *Host, startID uint64) (err error) {
	y.host = h
	fsys, dir, id := h.config.FS, h.config.Dir, datadir.Identity(h.Identity())
	if y.stopped, err = datadir.ReadStopped(fsys, dir, id); errors.Is(err, ErrCorrupt) {
		h.logger.Warn("ignored a corrupt file in the data directory", "error", err)
	} else if err != nil {
		return err
	}
	if err := y.revertError(); err != nil {
		return errorf("%w: %w", ErrFailed, err)
	}
	stored, err := datadir.ReadHistory(fsys, dir, id)
	if errors.Is(err, ErrCorrupt) {
		h.logger.Warn("ignored a corrupt file in the data directory", "error", err)
	} else if err != nil {
		return err
	}
	stored.Starts = withStart(stored.Starts, datadir.Start{Position: h.log.RecoveredPosition(), ID: startID})
	y.starts, y.peers, y.commits, y.prints = stored.Starts, stored.Peers, stored.Commits, stored.Fingerprints
	return stored.Write(fsys, dir, id)
}

// endHistoryAt records that no start has written the positions that a rebuilt WAL skips. Otherwise a directory that is
// both reverted and corrupt, as a copy of a running member can be, would appear current.
func (h *Host) endHistoryAt(position uint64) error {
	fsys, dir, id := h.config.FS, h.config.Dir, datadir.Identity(h.Identity())
	stored, err := datadir.ReadHistory(fsys, dir, id)
	if err != nil && !errors.Is(err, ErrCorrupt) {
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

// isBatchMissing reports whether a WAL that ends at position certainly does not contain the batch s.
func isBatchMissing(starts []datadir.Start, position uint64, s stamp.Stamp) bool {
	//mutant:false reverted-disk-undetected
	if s.Position > position {
		return true
	}
	for _, start := range slices.Backward(starts) {
		if start.Position < s.Position {
			return start.ID != s.Start
		}
	}
	return false
}

// Latest implements stamp.Tracker.
func (y *history) Latest() stamp.Stamp {
	start := y.starts[len(y.starts)-1]
	if position := y.position.Load(); position > start.Position {
		return stamp.Stamp{Position: position, Start: start.ID}
	}
	return stamp.Stamp{}
}

// Record implements stamp.Tracker.
func (y *history) Record(peer raft.NodeID, incarnation uint64, s stamp.Stamp) {
	y.mu.Lock()
	defer y.mu.Unlock()
	p := y.find(peer, incarnation)
	if p == nil {
		kept := y.peers[max(0, len(y.peers)+1-peerStampsMax):]
		y.peers = append(kept, datadir.PeerStamp{Peer: peer, Incarnation: incarnation})
		p = &y.peers[len(y.peers)-1]
	}
	if s.Position > p.Position {
		p.Stamp, y.dirty = s, true
	}
}

// Recorded implements stamp.Tracker.
func (y *history) Recorded(peer raft.NodeID, incarnation uint64) stamp.Stamp {
	y.mu.Lock()
	defer y.mu.Unlock()
	if p := y.find(peer, incarnation); p != nil {
		return p.Stamp
	}
	return stamp.Stamp{}
}

func (y *history) find(peer raft.NodeID, incarnation uint64) *datadir.PeerStamp {
	for i := range y.peers {
		if p := &y.peers[i]; p.Peer == peer && p.Incarnation == incarnation {
			return p
		}
	}
	return nil
}

// Verify implements stamp.Tracker.
func (y *history) Verify(peer raft.NodeID, s stamp.Stamp) error {
	// Do not query the WAL: a handshake must not wait for a stalled disk.
	position := max(y.position.Load(), y.starts[len(y.starts)-1].Position)
	y.markerMu.Lock()
	defer y.markerMu.Unlock()
	if len(y.stopped.Reverts) == 0 && isBatchMissing(y.starts, position, s) {
		y.stopOutdated(datadir.Revert{Peer: peer, Position: s.Position})
	}
	return y.revertError()
}

// Supersede implements stamp.Directories.
func (y *history) Supersede(peer raft.NodeID) {
	y.markerMu.Lock()
	defer y.markerMu.Unlock()
	if len(y.stopped.Reverts) == 0 {
		y.stopOutdated(datadir.Revert{Peer: peer})
	}
}

func (y *history) stopOutdated(r datadir.Revert) {
	y.stopped.Reverts = []datadir.Revert{r}
	y.writeMarker() // first, because the application may exit as soon as the host has stopped
	y.host.halt("stopped this member permanently", y.revertError())
}

func (y *history) writeMarker() {
	h := y.host
	if err := y.stopped.Write(h.config.FS, h.config.Dir, datadir.Identity(h.Identity())); err != nil {
		h.logger.Error("failed to mark the data directory; do not restart this member", "error", err)
	}
}

// revertError returns nil unless the directory is marked as reverted.
func (y *history) revertError() error {
	switch {
	case len(y.stopped.Reverts) == 0:
		return nil
	case len(y.stopped.LostWrites) > 0: // ErrReplaced would cause the directory to be replaced
		return y.stopped.LostWrites[0].Err(y.host.config.Dir)
	}
	return y.stopped.Reverts[0].Err(y.host.config.Dir, y.host.config.ID)
}

// maybeFlush is called periodically by the preparer. idle is true if the WAL was not written since the last call.
func (y *history) maybeFlush(idle bool) {
	if y.periods++; y.host.Err() == nil && (idle || y.periods >= historyPeriods) {
		y.periods = 0
		y.flush()
	}
}

// close writes the history at shutdown, when no part is running.
func (y *history) close() {
	if y.host.transport == nil || y.host.Err() != nil {
		return
	}
	for _, g := range y.host.shard.groups {
		g.onShard.recordCommit()
	}
	y.flush()
}

// flush writes the history if it has changed. A failure is not fatal, because an outdated history is still true.
func (y *history) flush() {
	y.mu.Lock()
	if !y.dirty && !y.failing {
		y.mu.Unlock()
		return
	}
	stored := datadir.History{Starts: y.starts, Peers: slices.Clone(y.peers), Commits: slices.Clone(y.commits)}
	stored.Fingerprints = slices.Clone(y.prints)
	y.dirty = false
	y.mu.Unlock()
	h := y.host
	err := stored.Write(h.config.FS, h.config.Dir, datadir.Identity(h.Identity()))
	if err != nil && !y.failing {
		h.logger.Warn("failed to write the history file; a reverted peer may go undetected after a restart",
			"error", err)
	}
	y.failing = err != nil
}

// warnOfLostLog handles raft.EventLostLog. On a multi-group host, a peer that checks its own directory has removed the
// group and joined it again, which is routine.
func (g *shardSide) warnOfLostLog(e raft.Event) {
	h := g.host
	m, _ := g.raft.Configuration().Member(e.Node)
	if h.config.KeepFounders && h.history.Recorded(m.ID, m.Incarnation).Position > 0 {
		return
	}
	h.logger.Warn("peer has lost entries that it acknowledged; unless it is repairing its WAL or has rejoined the "+
		"group, its data directory was reverted: replace that member",
		"group", uint64(g.id), "member-id", e.Node.Hex(), "acknowledged-index", uint64(e.Index))
}
