package archive

import "github.com/balsa-raft/balsa/internal/protocol/lineage"

// A leader continues a history only if its log descends from that history's last entry. Otherwise the writes that a
// revert has abandoned would be hidden behind a gap, and later pruned.

// descent is whether a log descends from an archived entry.
type descent int

const (
	descentUnknown descent = iota
	descentProven
	descentRefuted
)

// evidence is what a member knows about its committed log, for the comparison with the end of one history. If that end
// is entry 500 of term 7, a leader decides:
//
//	its log                                                        descent
//	has the same entry 500                                         proven
//	has another entry 500, or ends before it                       refuted: it was reverted, or is a clone
//	has compacted entry 500, and another field here identifies it  proven
//	has compacted entry 500, and nothing identifies it             unknown
//
// Only a proven descent continues the history. The other two start a new one.
type evidence struct {
	applied Point
	local   position // its entry at the index of that end; zero if it was compacted
	// own means that this process has uploaded that end, or that the store names it as the history's holder.
	own bool
	// verified is the last archived entry that this process has found in its log, which may be compacted by now.
	verified position
	known    []lineage.Fingerprint // other entries of its log, with group zero
}

// compare returns the relation of this member's log to the history that ends at end.
func (e evidence) compare(end position) lineage.Result {
	own := lineage.Log{
		Last: logPosition(e.applied), Fingerprints: e.known,
		Entries: []lineage.Entry{e.local.entry(), e.verified.entry()},
	}
	archived := lineage.Log{Last: logPosition(end.Point), Entries: []lineage.Entry{end.entry()}}
	// The history's ID would not do: two stores can have different logs under one ID.
	if end.Writer != 0 && e.verified.Writer == end.Writer {
		archived.Entries = append(archived.Entries, e.verified.entry())
	}
	return lineage.Compare(lineage.Record{Log: own}, lineage.Record{Log: archived})
}

// decideDescent is for a leader, which has applied all that its cluster has archived.
func (e evidence) decideDescent(end position) descent {
	switch r := e.compare(end); {
	case r.Is(lineage.Forked) || !logPosition(e.applied).Reaches(logPosition(end.Point)):
		return descentRefuted
	case r.Proves(lineage.Same, lineage.Ahead) || e.own:
		return descentProven
	}
	return descentUnknown
}

func logPosition(p Point) lineage.Position { return lineage.Position{Term: p.Term, Index: p.Index} }

func (p position) entry() lineage.Entry {
	return lineage.Entry{Position: logPosition(p.Point), Hash: p.Hash, Command: p.Command, FirstCommand: p.FirstCommand}
}

func (p position) matches(o position) bool { return p.entry().Matches(o.entry()) }
func (p position) isSame(o position) bool  { return p.entry().IsSame(o.entry()) }

// writtenBy describes the cluster that has written the object.
func (h *header) writtenBy() lineage.Record { return lineage.OfCluster(h.Cluster, h.Incarnations) }

// isFrom reports whether a cluster has written the history's last object, end. The manifest would not do: all members
// may have been replaced since.
func (h *backupHistory) isFrom(cluster lineage.Record, end header) bool {
	return lineage.IsOneCluster(lineage.OfCluster(h.newest().Cluster, end.Incarnations), cluster)
}

// succeeds reports whether a cluster with these previous IDs was restored, recovered or forced from another.
func succeeds(previous []uint64, other uint64) bool {
	return lineage.Compare(lineage.Record{Previous: previous}, lineage.Record{Cluster: other}).Is(lineage.Successor)
}
