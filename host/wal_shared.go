package host

import (
	"cmp"
	"slices"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/wal"
)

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
		g.compaction.squeezing.Store(true)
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
	applied, c := n.group.Status().AppliedIndex, &n.group.compaction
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
	return newest, whole && newest.Index >= found.FirstIndex && holds(logState(found), newest)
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
	defer g.compaction.squeezing.Store(false)
	if g.taken > 0 && g.canPin() {
		g.compaction.squeeze(g.taken, share)
		a.snapshotNow(g, 1)
	}
}
