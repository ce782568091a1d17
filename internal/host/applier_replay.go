package host

import "github.com/balsa-raft/balsa/raft"

// replayProgress is the progress of replaying the entries that were in the log at the start.
type replayProgress struct {
	after, last raft.Index
	term        raft.Term // the term of entry last
	done        bool
}

// startReplay records the range of entries to replay.
func (g *applierGroup) startReplay(s raft.LogState) {
	g.replay = replayProgress{after: s.Applied, last: s.Last}
	if n := len(s.Runs); n > 0 {
		g.replay.term = s.Runs[n-1].Term
	}
	if s.Last <= s.Applied {
		g.replay.done = true
		g.host.reportProgress(ExecutingLog, 0, 0)
	}
}

// reportReplayed reports to Config.Progress that all entries up to i, of term t, are applied.
func (g *applierGroup) reportReplayed(i raft.Index, t raft.Term) {
	e := &g.replay
	if e.done {
		return
	}
	total := int64(e.last - e.after)
	// An entry of a later term shows that the entries that are not applied yet were replaced.
	e.done = i >= e.last || t > e.term
	if e.done {
		g.host.reportProgress(ExecutingLog, total, total)
		return
	}
	g.host.reportProgress(ExecutingLog, int64(i-e.after), total)
}
