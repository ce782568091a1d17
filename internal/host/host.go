package host

import (
	"errors"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/host/discovery"
	"github.com/balsa-raft/balsa/internal/host/receiver"
	"github.com/balsa-raft/balsa/internal/host/repair"
	"github.com/balsa-raft/balsa/internal/host/revert"
	"github.com/balsa-raft/balsa/internal/host/sender"
	"github.com/balsa-raft/balsa/internal/host/walwriter"
	"github.com/balsa-raft/balsa/internal/protocol/stamp"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// Host is one member: a data directory, a log, and the groups that it takes part in.
type Host struct {
	config         Config
	logger         *slog.Logger
	identity       atomic.Pointer[Identity] // replaced by Bind
	bound          chan struct{}            // see Bound
	previousIDs    []uint64                 // the directory's previous cluster IDs
	longestPromise time.Duration            // the longest Config.Promise of all starts
	lock           io.Closer
	log            *wal.Log
	snapshots      *snapshot.Store
	transport      Transport

	outgoing   atomic.Pointer[snapshot.Store] // outgoing snapshots; nil until openOutgoing
	opening    sync.Mutex                     // held to open it
	progressMu sync.Mutex                     // held while Config.Progress is called

	registry  *registry
	joins     joinQueue
	presented presented
	reverts   *revert.Detector
	discovery discovery.Tracker

	repairs      *repair.Dir
	repairSource *repair.Source        // only for sender.Run
	scrubber     *repair.Scrubber      // only for its own goroutine
	corruption   atomic.Pointer[error] // what is being repaired from memory

	replacing atomic.Bool
	replaced  replacedHosts

	// The parts. See parts.go.
	shard    shardHandle
	writer   *walwriter.Writer[*Group]
	applier  *Applier
	reader   *Reader
	preparer preparerHandle

	snapshotter *Snapshotter
	sender      *sender.Sender
	receiver    *receiver.Receiver

	appended     atomic.Uint64 // bytes of all entries that were passed to the writer
	lastAppended atomic.Uint64 // the ID of the group that has passed it the latest save
	pending      budget        // pending proposals of all groups
	uncommitted  budget        // uncommitted entries of all leaders on this host

	runner runner
	clock  func() time.Duration // the shard's; nil without a Meter, and before Start

	pools pools

	prepareErr atomic.Pointer[error] // why the next WAL segment cannot be preallocated; stored by the preparer

	closing  sync.Once
	closeErr error // what the first Close returned

	err atomic.Pointer[error] // why the host has stopped
}

// Stamps returns the host's side of the detection of reverted data directories.
func (h *Host) Stamps() stamp.Tracker { return h.reverts }

// Directories returns the host's record of unusable data directories.
func (h *Host) Directories() stamp.Directories { return h.reverts }

// Connect sets the host's transport. Call it once, before Start or the first Step.
func (h *Host) Connect(t Transport) {
	h.transport = t
	h.shard.connect()
	t.Recheck()
	h.registry.run()
}

// Identity returns the identity of the data directory.
func (h *Host) Identity() Identity { return *h.identity.Load() }

// PreviousIDs returns the data directory's previous cluster IDs, oldest first; usually there are none. The caller must
// not modify the slice.
func (h *Host) PreviousIDs() []uint64 { return h.previousIDs }

// LogStats describes the log on disk.
func (h *Host) LogStats() wal.Stats { return h.log.Stats() }

// Err returns the reason why the host has stopped, or nil.
func (h *Host) Err() error { return valueOf(h.err.Load()) }

// sendUnlessFailed sends a packet that is not one of the core's. The WAL can fail while its sender waits for the disk,
// so a check at the start of the step is not enough.
func (h *Host) sendUnlessFailed(to raft.NodeID, p wire.Packet) {
	//mutant:true failed-host-sends
	if h.Err() == nil {
		h.transport.Send(to, p)
	}
}

// fail stops the host permanently, because the disk's state is unknown after a failed write.
func (h *Host) fail(err error) {
	h.halt("stopped this member after a WAL failure", directory.MarkCorrupt(err))
}

// halt stops the host, and logs that. It reports whether the host was running.
func (h *Host) halt(message string, err error) (first bool) {
	first = h.err.CompareAndSwap(nil, new(errorf("%w: %w", ErrFailed, err)))
	if first {
		h.logger.Error(message, "error", err)
		h.shard.inbox.Put(input{kind: inputFailed, err: err}, 0, 0)
		h.registry.failLeaving(h.Err())
	}
	return first
}

// shutdown fails all pending calls, and closes the data directory. It is called after the last step of every part.
func (h *Host) shutdown() error {
	h.shard.stopGroups()
	for _, g := range h.registry.all() {
		g.saveResultsIfDrained()
	}
	h.shard.close(ErrClosed)
	h.snapshotter.close()
	h.flushReverts()
	h.registry.failLeaving(ErrClosed)
	return errors.Join(h.log.Close(), h.lock.Close())
}

// checkLog stops the host if err reports that the WAL has failed.
func (h *Host) checkLog(err error) {
	if errors.Is(err, wal.ErrFailed) {
		h.fail(err)
	}
}

// flushReverts writes the revert detector's evidence at shutdown, when no part is running.
func (h *Host) flushReverts() {
	if h.transport != nil && h.Err() == nil {
		h.shard.recordCommits()
		h.reverts.Flush()
	}
}
