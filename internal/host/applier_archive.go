package host

import "github.com/balsa-raft/balsa/raft"

// markApplied records a batch in the timeline. It must come before the batch is visible to reads: the uploader compares
// the timeline with the archive after a read barrier.
func (g *applierGroup) markApplied(es []raft.Entry) {
	switch last := &es[len(es)-1]; {
	case g.shared.timeline == nil || last.Index < g.resumeIndex: // the state is that of a later entry
	case es[0].Index <= g.resumeIndex:
		g.shared.timeline.Skipped(last.Index, last.Term)
	default:
		g.shared.timeline.Applied(es[0].Index, last.Index, last.Term, sumDigests(g.entries))
	}
}

// markRestored is markApplied for a snapshot.
func (g *applierGroup) markRestored(i raft.Index, t raft.Term) {
	if g.shared.timeline != nil && i >= g.resumeIndex {
		g.shared.timeline.Skipped(i, t)
	}
}
