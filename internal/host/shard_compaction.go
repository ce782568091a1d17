package host

import "github.com/balsa-raft/balsa/raft"

// retention says how much of the log is kept so that lagging members need no snapshot.
type retention struct {
	upTo  int64         // bytes of log
	after [2]raft.Index // indexes of outgoing snapshots, ascending
}

// compact compacts the log up to i. While the log is smaller than s.upTo, it retains what a peer still needs; beyond
// that a snapshot is cheaper. But a peer that is receiving an outgoing snapshot continues from there, so the entries
// after it are retained until the log has grown that much again.
func (g *shardGroup) compact(i raft.Index, s retention) {
	status := g.raft.Status()
	if s.upTo != 1 { // a repair must drop an unreadable entry, however recent
		i = min(i, status.LastIndex-min(status.LastIndex, raft.Index(g.host.config.Compaction.TailEntries)))
	}
	switch first := status.FirstIndex; {
	case g.host.log.GroupBytes(g.id) < s.upTo:
		i = g.raft.HeldByAll(i)
	case s.after[0] >= first:
		i = min(i, s.after[0])
	case s.after[1] >= first:
		i = min(i, s.after[1])
	}
	g.raft.Compact(g.holdForArchive(i, s))
}

// holdForArchive lowers a compaction index to retain unarchived entries, while the log is within its bound. A repair,
// or a shared WAL over its bound, sets a quota of one byte, and must not wait for the archive.
func (g *shardGroup) holdForArchive(i raft.Index, s retention) raft.Index {
	if g.shared.timeline == nil || s.upTo == 1 {
		return i
	}
	o := &g.host.config.Compaction
	trigger := o.LogBytes
	if trigger > 1<<50 { // the application triggers snapshots itself, and the log would have no bound
		trigger = 0
	}
	usual := max(trigger, g.shared.snapshots.size.Load(), s.upTo) + o.TailBytes
	if from, ok := g.shared.timeline.Needed(g.host.log.GroupBytes(g.id) - usual); ok {
		return min(i, max(from, 1)-1)
	}
	return i
}
