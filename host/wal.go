package host

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/host/internal/queue"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/trace"
	"github.com/balsa-raft/balsa/wal"
)

// Preparer does the WAL's background work: it preallocates the next segment, and records that the last batch is
// durable.
type Preparer struct {
	host    *Host
	inbox   *queue.Inbox[struct{}] // only its wake is used
	appends uint64                 // when Rest was last called
	failing bool                   // the last try failed, and that was reported

	// See wal.go.
	relieveAt int64
	parked    uint64 // calls of Rest since the last append
}

func (p *Preparer) poke() { p.inbox.Wake() }

// Step prepares what the log will need next.
func (p *Preparer) Step() {
	select {
	case <-p.inbox.Woken(): // if Step is called without reading it; a poke from here on wakes the part again
	default:
	}
	if p.host.Err() != nil {
		return
	}
	err := p.prepare()
	if errors.Is(err, wal.ErrFailed) {
		p.host.fail(err) // the log has stopped, and would say so only at the next write
		return
	}
	if err != nil && !p.failing {
		p.host.logger.Warn("failed to preallocate the next WAL segment; it will be created on demand",
			"error", err)
	}
	if p.failing = err != nil; p.failing {
		p.host.unprepared.CompareAndSwap(nil, &err)
	} else {
		p.host.unprepared.Store(nil)
	}
	p.relieve()
	p.repairOnline()
	p.host.finishFetches()
}

// Rest is called periodically. If nothing was appended since the last call, the WAL records that its last batch is
// durable. Until then corruption in that batch is indistinguishable from a torn write.
func (p *Preparer) Rest() {
	if p.host.hasLostDir() {
		return
	}
	appends := p.host.log.Stats().Appends
	idle := appends == p.appends
	p.appends = appends
	p.relieveAtRest(idle)
	defer p.host.history.rest(idle)
	p.host.repairs.snapshotting = nil
	if p.host.repairs.online.Load() != nil || len(p.host.repairs.pendingGroups()) > 0 {
		p.poke()
	}
	if !idle || p.host.Err() != nil {
		return
	}
	if err := p.host.log.Vouch(); err != nil {
		p.host.fail(err)
		return
	}
	p.appends = p.host.log.Stats().Appends
}

// Reader reads old entries back from the log for this member's state machine.
type Reader struct {
	host  *Host
	inbox *queue.Inbox[loadWork]
	batch []loadWork // scratch
}

type loadWork struct {
	group *Group
	load  raft.Load
}

// Step reads everything that is asked for. It reports whether there is more to do.
func (r *Reader) Step() (more bool) {
	r.batch = r.inbox.Take(r.batch)
	for _, w := range r.batch {
		r.host.load(w)
	}
	return !r.inbox.Empty()
}

// load reads entries back for the core, and returns how many bytes they have.
func (h *Host) load(w loadWork) (bytes int64) {
	if h.Err() != nil {
		return 0
	}
	es, err := h.log.Entries(w.group.id, w.load.From, w.load.To, w.load.MaxBytes)
	if err != nil && w.isRepairable(err) {
		bytes = int64(w.load.MaxBytes) // the core asks again at once, until the entries are compacted
	} else if err != nil && !errors.Is(err, wal.ErrNotFound) { // not found: superseded since the core asked
		// Durable entries cannot be read. The WAL is corrupt, and the member must not continue as if it had them.
		h.fail(err)
		return 0
	}
	for i := range es {
		bytes += int64(es[i].Size())
	}
	h.shard.inbox.Put(input{kind: inputLoaded, group: w.group, load: w.load, entries: es}, 0, 0)
	return bytes
}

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
	work.onlyAppends = s.First == g.onShard.savedFirst && !s.Reset
	g.onShard.savedFirst = s.First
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

// A group writes a snapshot when its own log is long enough for one. With thousands of groups the disk would be full of
// logs by then. So the WAL has a bound, too (CompactionOptions.SharedTimes). Half of it is for live entries. The rest
// is for dead ones and for spare segments, and the WAL keeps to that itself (wal.Options.BytesMax).
//
// When the live entries exceed their half, the groups with the most log compact it early, until an eighth is free
// again. They keep what a lagging follower needs, unless that has let the entries grow by another quarter.

const (
	relieveShare = 8  // the part of the limit that is freed at a time
	relieveAgain = 16 // the part of it that is written before anybody looks again
	laggingShare = 4  // the part of it by which lagging followers may exceed it
	logShareMin  = 64 << 10
)

// prepare calls Prepare of the WAL. No append may follow to bring an idle WAL within its bound, so it repeats itself.
func (p *Preparer) prepare() error {
	log := p.host.log
	if p.host.config.Compaction.SharedTimes == 0 && p.host.repairs.online.Load() == nil {
		return log.Prepare()
	}
	before := log.Stats()
	err := log.Prepare()
	if after := log.Stats(); err == nil && (after.Moved != before.Moved || after.Bytes != before.Bytes ||
		after.Recycled != before.Recycled) {
		p.poke()
	}
	return err
}

// relieveAtRest has relieve look again although little was written: groups may have been busy the last time. It backs
// off exponentially while the WAL is idle, because each attempt wakes quiescent groups.
func (p *Preparer) relieveAtRest(idle bool) {
	if p.parked++; !idle {
		p.parked = 0
	}
	if p.relieveAt > 0 && p.parked&(p.parked-1) == 0 {
		p.relieveAt = 0
		p.poke()
	}
}

// gain is a group whose log can be compacted.
type gain struct {
	id       raft.GroupID
	group    *Group     // nil: it is not joined
	bytes    int64      // of its log
	upTo     raft.Index // up to here a snapshot has replaced the log already; zero: none has
	snapshot bool       // it is to write one for the rest
}

// relieve is called when the log was written to.
func (p *Preparer) relieve() {
	h := p.host
	most, written := h.config.Compaction.sharedBytes()/2, int64(h.writer.appended.Load())
	if most == 0 || written < p.relieveAt {
		return
	}
	live := h.log.Live()
	if live <= most {
		return
	}
	p.relieveAt = written + most/relieveAgain + 1
	gains, total := h.gains()
	// What cannot be compacted may exceed the limit by itself. The other groups keep a little log all the same, or they
	// would write snapshots without end, and send one to each follower that is an entry behind.
	excess := min(live-most+most/relieveShare, total-most/relieveShare)
	share := max(2*most/int64(len(gains)+1), logShareMin)
	if min(live-most, total) > most/laggingShare {
		share = 1
	}
	var closed []raft.GroupID
	for i := 0; i < len(gains) && excess > 0; i++ {
		excess -= gains[i].bytes
		if gains[i].group == nil {
			closed = append(closed, gains[i].id)
		} else {
			gains[i].request(share)
		}
	}
	h.trim(closed)
}

// request has a joined group compact its log.
func (n gain) request(share int64) {
	g := n.group
	if n.upTo > 0 {
		in := input{kind: inputSnapshotted, group: g, compact: n.upTo, spare: spare{upTo: share}}
		g.host.shard.inbox.Put(in, 0, 0)
	}
	if n.snapshot {
		g.onApplier.compaction.squeezing.Store(true)
		g.host.applier.put(applyWork{group: g, share: share})
	}
}

// gains returns the groups whose logs can be compacted, the largest first, and the size of these logs.
func (h *Host) gains() (gains []gain, total int64) {
	for _, found := range h.log.Groups() {
		if n, ok := h.gainOf(found); ok {
			gains, total = append(gains, n), total+n.bytes
		}
	}
	slices.SortStableFunc(gains, func(a, b gain) int { return cmp.Compare(b.bytes, a.bytes) })
	return gains, total
}

func (h *Host) gainOf(found wal.Recovered) (n gain, ok bool) {
	n = gain{id: found.Group, group: h.Group(found.Group), bytes: h.log.GroupBytes(found.Group)}
	newest, trims := h.trimPoint(found)
	if n.group == nil {
		return n, trims
	}
	applied, c := n.group.Status().AppliedIndex, &n.group.onApplier.compaction
	if n.group.Err() != nil || applied < found.FirstIndex {
		return n, false
	}
	if trims && newest.Index <= applied {
		n.upTo = newest.Index
	}
	// A snapshot that is larger than the log that it replaces is not worth its cost.
	worth := newest.Small || applied > newest.Index && n.bytes > c.snapshotSize.Load()
	n.snapshot = worth && !c.squeezing.Load() && !c.busy.Load()
	return n, n.snapshot || n.upTo > 0
}

// trimPoint returns a group's newest snapshot, and whether the log has entries that it replaces. A metadata-only one
// does not count: after a crash the state machine may have been rebuilt from these entries, and not synced since.
func (h *Host) trimPoint(found wal.Recovered) (newest snapshot.Meta, trims bool) {
	newest, ok, err := h.snapshots.Latest(found.Group)
	whole := ok && err == nil && !newest.Small
	return newest, whole && newest.Index >= found.FirstIndex && directory.Holds(directory.LogState(found), newest)
}

// trim compacts the logs of groups that are not joined up to their snapshots.
func (h *Host) trim(ids []raft.GroupID) {
	if len(ids) == 0 {
		return
	}
	h.registry.trimming.Lock()
	defer h.registry.trimming.Unlock()
	var saves []wal.Save
	for _, id := range ids {
		if h.registry.isClaimed(id) {
			continue
		}
		found := h.log.Group(id)
		if m, trims := h.trimPoint(found); trims {
			saves = append(saves, wal.Save{Group: id, HardState: found.HardState, First: m.Index + 1, BaseTerm: m.Term})
		}
	}
	h.checkLog(h.log.Append(saves))
	h.preparer.poke()
}

// squeeze has a snapshot written of the state as it is, and the log forget what is before it.
func (a *Applier) squeeze(g *Group, share int64) {
	defer g.onApplier.compaction.squeezing.Store(false)
	if g.onApplier.taken > 0 && g.onApplier.canPin() {
		g.onApplier.compaction.squeeze(g.onApplier.taken, share)
		a.snapshotNow(g, 1)
	}
}
