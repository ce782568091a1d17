// Package walwriter is group commit for the WAL: it makes the saves of all groups durable with one write and one fsync,
// and only then reports them.
package walwriter

import (
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/host/queue"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// Log is the WAL.
type Log interface {
	// Append returns once the saves are durable. It retains nothing.
	Append([]wal.Save) error
	// NoteMembers is called after an Append that has compacted or reset a group's log.
	NoteMembers(raft.GroupID) error
}

// Host receives what a Writer reports. G identifies a group. Only Step calls it.
type Host[G any] interface {
	// Err is not nil once the member has stopped. Nothing is written from then on.
	Err() error
	// Fail stops the member.
	Fail(error)
	// Persisted reports that a group's saves up to seq are durable. It returns whether WakeShard must follow.
	Persisted(group G, seq uint64) (wake bool)
	// WakeShard may step the shard in this goroutine if inline is set.
	WakeShard(inline bool)
	// WakePreparer reports that the WAL may have background work.
	WakePreparer()
	// Drained reports that all saves before a Barrier are durable.
	Drained(group G)
}

// Writer owns the tail of the WAL. One goroutine calls Step and Idle, and any may call the other methods.
type Writer[G comparable] struct {
	log          Log
	host         Host[G]
	segmentBytes int64
	inbox        *queue.Inbox[work[G]]
	busy         atomic.Bool

	batch     []work[G]  // being made durable, or durable and to be reported
	saves     []wal.Save // scratch
	saved     bool       // batch is durable
	sinceWake int64      // approximate WAL bytes written since the preparer was last woken
}

// work is one item of the writer's inbox: a save, a barrier or a probe.
type work[G any] struct {
	group       G
	seq         uint64
	save        wal.Save
	bytes       int
	onlyAppends bool         // it compacts nothing
	barrier     bool         // there is nothing to save
	probe       func() error // see Probe
}

const (
	// batchBytesMax bounds a batch, unless a single save is larger. More than that may pile up while the disk is
	// stalled, and a batch that does not fit into the next WAL segment has to wait until a larger one is created.
	batchBytesMax = 8 << 20
	// preparerWakeBytes is how much of the WAL is written between two steps of the preparer, unless its segments are
	// tiny. Waking it for each batch would add 5% to the CPU time of a single caller.
	preparerWakeBytes = 32 << 10
)

// New returns a Writer. segmentBytes is the size of the log's segments, or zero for the default.
func New[G comparable](log Log, host Host[G], segmentBytes int64) *Writer[G] {
	return &Writer[G]{log: log, host: host, segmentBytes: segmentBytes, inbox: queue.NewInbox[work[G]]()}
}

// Put queues a save, whose entries have the given size. first is First of the group's previous save.
func (w *Writer[G]) Put(group G, id raft.GroupID, s *raft.Save, first raft.Index, bytes int) {
	save := wal.Save{
		Group: id, HardState: s.HardState, Entries: s.Entries, First: s.First, BaseTerm: s.BaseTerm, Reset: s.Reset,
	}
	onlyAppends := s.First == first && !s.Reset
	w.inbox.Put(work[G]{group: group, seq: s.Seq, save: save, bytes: bytes, onlyAppends: onlyAppends}, bytes, 0)
}

// Barrier queues a call of Host.Drained.
func (w *Writer[G]) Barrier(group G) { w.inbox.Put(work[G]{group: group, barrier: true}, 0, 0) }

// Probe queues a test of the disk, which Step calls between two appends. An error stops the member.
func (w *Writer[G]) Probe(probe func() error) {
	w.inbox.Put(work[G]{probe: probe, onlyAppends: true}, 0, 0)
}

// Busy reports whether a batch is being made durable. It is false again before the batch is reported.
func (w *Writer[G]) Busy() bool { return w.busy.Load() }

// Idle reports whether Step has nothing to do.
func (w *Writer[G]) Idle() bool { return w.inbox.Empty() && !w.saved }

// Woken returns the channel on which the caller of Step waits for work.
func (w *Writer[G]) Woken() <-chan struct{} { return w.inbox.Woken() }

// Step makes the queued saves durable. The next Step reports them. These are two steps because time passes between
// them, in which the shard may queue saves that supersede the batch. Step reports whether there is more to do.
func (w *Writer[G]) Step() (more bool) {
	if w.saved {
		w.report()
		return !w.inbox.Empty()
	}
	w.batch = w.inbox.TakeUpTo(batchBytesMax, func(work *work[G]) int { return work.bytes }, w.batch)
	if len(w.batch) == 0 || w.host.Err() != nil {
		return false
	}
	w.busy.Store(true)
	//mutant:false failed-save-acknowledged
	if err := w.save(); err != nil {
		w.busy.Store(false)
		w.host.Fail(err) // the disk's state is unknown: this batch must never count as durable
		return false
	}
	w.saved = true
	return true
}

// save runs the batch's probes, and then appends all its saves with one write and one fsync.
func (w *Writer[G]) save() error {
	w.saves = w.saves[:0]
	for i := range w.batch {
		work := &w.batch[i]
		switch {
		case work.probe != nil:
			if err := work.probe(); err != nil {
				return err
			}
		case !work.barrier:
			w.saves = append(w.saves, work.save)
		}
	}
	if len(w.saves) == 0 {
		return nil
	}
	defer clear(w.saves)
	err := w.log.Append(w.saves)
	for i := 0; i < len(w.batch) && err == nil; i++ {
		if work := &w.batch[i]; !work.barrier && !work.onlyAppends {
			err = w.log.NoteMembers(work.save.Group)
		}
	}
	return err
}

// report notifies the host of what is durable.
func (w *Writer[G]) report() {
	w.saved = false
	w.busy.Store(false)
	wake := false
	for i := range w.batch {
		work := &w.batch[i]
		coveredByNext := i+1 < len(w.batch) && w.batch[i+1].group == work.group
		switch {
		case work.probe != nil:
		case work.barrier:
			w.host.Drained(work.group)
		case !coveredByNext:
			wake = w.host.Persisted(work.group, work.seq) || wake
		}
	}
	if wake {
		// The next batch has priority: the disk would be idle while this goroutine steps the shard.
		w.host.WakeShard(w.inbox.Empty())
	}
	w.wakePreparer()
}

// wakePreparer wakes the preparer if the batch may have created work for it.
func (w *Writer[G]) wakePreparer() {
	const blockBytes = 4 << 10 // the minimum size of a batch on disk
	w.sinceWake += blockBytes
	urgent := false
	for i := range w.batch {
		w.sinceWake += int64(w.batch[i].bytes)
		urgent = urgent || !w.batch[i].onlyAppends
	}
	fillsSegment := w.segmentBytes > 0 && 8*w.sinceWake >= w.segmentBytes
	if urgent || fillsSegment || w.sinceWake >= preparerWakeBytes {
		w.sinceWake = 0
		w.host.WakePreparer()
	}
}
