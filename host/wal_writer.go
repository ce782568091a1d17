package host

import (
	"sync/atomic"

	"github.com/balsa-raft/balsa/host/internal/queue"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/trace"
	"github.com/balsa-raft/balsa/wal"
)

// Writer owns the log.
type Writer struct {
	host     *Host
	inbox    *queue.Inbox[saveWork]
	bytesMax int           // of a batch, unless a single save is larger
	appended atomic.Uint64 // bytes that were ever put
	busy     atomic.Bool   // a batch is being made durable; cleared before the shard is notified

	batch []saveWork // being made durable, or durable and to be reported
	saves []wal.Save // scratch
	saved bool       // batch is durable

	unpoked int64 // about how many bytes of the WAL were written since the preparer was last woken
}

type saveWork struct {
	group *Group
	seq   uint64
	save  wal.Save
	bytes int

	onlyAppends bool // it frees nothing at the front of the log
	barrier     bool // see group_leave.go; there is nothing to save
}

// writeBytesMax bounds a batch. While the disk is stuck more than that may pile up, and a batch that does not fit
// into the log's next segment has to wait until a larger one is made.
const writeBytesMax = 8 << 20

func (w *Writer) put(g *Group, s *raft.Save) {
	work := saveWork{group: g, seq: s.Seq, save: walSave(g.id, s)}
	work.onlyAppends = s.First == g.savedFirst && !s.Reset
	g.savedFirst = s.First
	for i := range s.Entries {
		work.bytes += int(s.Entries[i].Size())
	}
	w.appended.Add(uint64(work.bytes))
	w.inbox.Put(work, work.bytes, 0)
}

func walSave(g raft.GroupID, s *raft.Save) wal.Save {
	return wal.Save{
		Group: g, HardState: s.HardState, Entries: s.Entries, First: s.First, BaseTerm: s.BaseTerm, Reset: s.Reset,
	}
}

// Step makes everything that waits durable, of all groups, with one write and one sync. The next Step reports it.
// These are two steps because time passes between them, in which the shard may hand out what supersedes the batch.
// Step reports whether there is more to do.
func (w *Writer) Step() (more bool) {
	if w.saved {
		w.report()
		return !w.inbox.Empty()
	}
	w.batch = w.inbox.TakeUpTo(w.bytesMax, func(work *saveWork) int { return work.bytes }, w.batch)
	if len(w.batch) == 0 || w.host.Err() != nil {
		return false
	}
	w.busy.Store(true)
	//mutant:false failed-save-acknowledged
	if err := w.save(); err != nil {
		w.busy.Store(false)
		w.host.fail(err) // the disk's state is unknown: this batch must never count as durable
		return false
	}
	w.saved = true
	return true
}

func (w *Writer) save() error {
	w.saves = w.saves[:0]
	for i := range w.batch {
		if !w.batch[i].barrier {
			w.saves = append(w.saves, w.batch[i].save)
		}
	}
	if len(w.saves) == 0 {
		return nil
	}
	defer clear(w.saves)
	observer := w.host.config.Observer
	if observer != nil {
		observer.Saving(w.saves)
	}
	if w.host.config.Tracer != nil {
		w.host.hopSaves(trace.Begun, w.saves)
	}
	err := w.host.log.Append(w.saves)
	if err == nil {
		w.host.history.position.Store(w.host.log.Position())
	}
	if err == nil && w.host.config.Tracer != nil {
		w.host.hopSaves(trace.Synced, w.saves)
	}
	if err == nil && observer != nil {
		observer.Saved(w.saves)
	}
	for i := range w.batch {
		if work := &w.batch[i]; err == nil && !work.barrier && !work.onlyAppends {
			err = w.host.noteMembers(work.group.id)
		}
	}
	return err
}

// report notifies the cores of what is durable.
func (w *Writer) report() {
	w.saved = false
	w.busy.Store(false)
	idle := false
	for i := range w.batch {
		if w.batch[i].barrier {
			w.host.registry.left(w.batch[i].group)
			continue
		}
		// A group's later save covers its earlier ones.
		if work := &w.batch[i]; i+1 == len(w.batch) || w.batch[i+1].group != work.group {
			first, _ := w.host.shard.inbox.Add(input{kind: inputPersisted, group: work.group, seq: work.seq}, 0, 0)
			idle = idle || first
		}
	}
	switch {
	case !idle:
	case w.inbox.Empty():
		w.host.shard.stepInline()
	default: // the next batch comes first: the disk would be idle while this goroutine steps the shard
		w.host.shard.inbox.Wake()
	}
	w.pokePreparer()
}

// pokeBytes is how much of the WAL is written between two steps of the preparer, unless its segments are tiny. To wake
// it for each batch would cost a lone caller a twentieth of its CPU time.
const pokeBytes = 32 << 10

// pokePreparer wakes the preparer if the batch may have left it something to do.
func (w *Writer) pokePreparer() {
	const blockBytes = 4 << 10 // what a batch takes at least
	w.unpoked += blockBytes
	urgent := false
	for i := range w.batch {
		w.unpoked += int64(w.batch[i].bytes)
		urgent = urgent || !w.batch[i].onlyAppends
	}
	segment := w.host.config.Log.SegmentBytes
	if urgent || w.unpoked >= pokeBytes || segment > 0 && 8*w.unpoked >= segment {
		w.unpoked = 0
		w.host.preparer.poke()
	}
}
