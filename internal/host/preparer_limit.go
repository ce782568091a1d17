package host

import (
	"cmp"
	"slices"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// A group takes a snapshot when its own log is long enough. With thousands of groups the logs would fill the disk
// before that. So the WAL has a bound too (CompactionOptions.SharedTimes). Half of it is the limit for live entries.
// The rest is for dead entries and spare segments, and the WAL enforces that itself (wal.Options.BytesMax).
//
// When the live entries exceed their limit, the groups with the largest logs compact early, until an eighth is free
// again. They retain what a lagging follower needs, unless that has let the entries grow by another quarter.

const (
	reclaimDivisor = 8  // 1/8 of the limit is freed at a time
	recheckDivisor = 16 // the next check comes after 1/16 of the limit is written
	laggingDivisor = 4  // lagging followers may exceed the limit by 1/4
	logQuotaMin    = 64 << 10
)

// recheckLimit has enforceLimit check again although little was written, because groups may have been busy the last
// time. It backs off exponentially while the WAL is idle, because each attempt wakes quiescent groups.
func (p *Preparer) recheckLimit(idle bool) {
	p.idlePeriods++
	if !idle {
		p.idlePeriods = 0
	}
	if p.nextCheck > 0 && p.idlePeriods&(p.idlePeriods-1) == 0 {
		p.nextCheck = 0
		p.wake()
	}
}

// compactable is a group whose log can be compacted.
type compactable struct {
	id       raft.GroupID
	group    *Group     // nil: it is not joined
	bytes    int64      // size of its log
	upTo     raft.Index // an existing snapshot covers the log up to this index; zero if none does
	snapshot bool       // it should take a snapshot for the rest
}

// enforceLimit compacts the largest logs if the live entries exceed their limit. It is called after writes.
func (p *Preparer) enforceLimit() {
	h := p.host
	limit, written := h.config.Compaction.sharedBytes()/2, int64(h.appended.Load())
	if limit == 0 || written < p.nextCheck {
		return
	}
	live := h.log.Live()
	if live <= limit {
		return
	}
	p.nextCheck = written + limit/recheckDivisor + 1
	logs, total := p.compactableLogs()
	// The logs that cannot be compacted may exceed the limit by themselves. The other groups still keep a little log,
	// or they would take snapshots endlessly, and send one to each follower that is one entry behind.
	excess := min(live-limit+limit/reclaimDivisor, total-limit/reclaimDivisor)
	quota := max(2*limit/int64(len(logs)+1), logQuotaMin)
	if min(live-limit, total) > limit/laggingDivisor {
		quota = 1
	}
	var closed []raft.GroupID
	for i := 0; i < len(logs) && excess > 0; i++ {
		excess -= logs[i].bytes
		if logs[i].group == nil {
			closed = append(closed, logs[i].id)
		} else {
			logs[i].request(quota)
		}
	}
	p.trim(closed)
}

// request has a joined group compact its log.
func (n compactable) request(quota int64) {
	g := n.group
	if n.upTo > 0 {
		in := input{kind: inputSnapshotted, group: g, compact: n.upTo, retention: retention{upTo: quota}}
		g.host.shard.inbox.Put(in, 0, 0)
	}
	if n.snapshot {
		g.snapshots.quotaPending.Store(true)
		g.host.applier.put(applyWork{group: g, quota: quota})
	}
}

// compactableLogs returns the groups whose logs can be compacted, the largest first, and the total size of these logs.
func (p *Preparer) compactableLogs() (gains []compactable, total int64) {
	for _, found := range p.host.log.Groups() {
		if n, ok := p.checkCompactable(found); ok {
			gains, total = append(gains, n), total+n.bytes
		}
	}
	slices.SortStableFunc(gains, func(a, b compactable) int { return cmp.Compare(b.bytes, a.bytes) })
	return gains, total
}

func (p *Preparer) checkCompactable(found wal.Recovered) (n compactable, ok bool) {
	n = compactable{id: found.Group, group: p.host.Group(found.Group), bytes: p.host.log.GroupBytes(found.Group)}
	newest, trims := p.trimPoint(found)
	if n.group == nil {
		return n, trims
	}
	applied, c := n.group.Status().AppliedIndex, &n.group.snapshots
	if n.group.Err() != nil || applied < found.FirstIndex {
		return n, false
	}
	if trims && newest.Index <= applied {
		n.upTo = newest.Index
	}
	// A snapshot that is larger than the log that it replaces is not worth its cost.
	worth := newest.Small || applied > newest.Index && n.bytes > c.size.Load()
	n.snapshot = worth && !c.quotaPending.Load() && !c.busy.Load()
	return n, n.snapshot || n.upTo > 0
}

// trimPoint returns a group's newest snapshot, and whether the log has entries that it covers. A metadata-only one does
// not count: after a crash the state machine may have been rebuilt from these entries, and not synced since.
func (p *Preparer) trimPoint(found wal.Recovered) (newest snapshot.Meta, trims bool) {
	newest, ok, err := p.host.snapshots.Latest(found.Group)
	full := ok && err == nil && !newest.Small
	return newest, full && newest.Index >= found.FirstIndex && directory.Holds(directory.LogState(found), newest)
}

// trim compacts the logs of groups that are not joined up to their snapshots.
func (p *Preparer) trim(ids []raft.GroupID) {
	if len(ids) == 0 {
		return
	}
	p.host.registry.trimming.Lock()
	defer p.host.registry.trimming.Unlock()
	var saves []wal.Save
	for _, id := range ids {
		if p.host.registry.isClaimed(id) {
			continue
		}
		found := p.host.log.Group(id)
		if m, trims := p.trimPoint(found); trims {
			saves = append(saves, wal.Save{Group: id, HardState: found.HardState, First: m.Index + 1, BaseTerm: m.Term})
		}
	}
	p.host.checkLog(p.host.log.Append(saves))
	p.host.preparer.wake()
}
