package archive

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/stamp"
)

// A leader continues a history only if its log descends from that history's last entry. Otherwise the writes that a
// revert has abandoned would be hidden behind a gap, and later pruned.
//
// A reverted cluster reuses indexes and terms, but no command: each has a random number. So two logs that share a
// command have that term from the same election, and agree for as long as both stay in that term (§3.5).

// descent is whether a log descends from an archived entry.
type descent int

const (
	descentUnknown descent = iota
	descentProven
	descentRefuted
)

// evidence is what a member knows about its committed log, for the comparison with the end of one history.
type evidence struct {
	applied Point
	local   position // its entry at the index of that end; zero if it was compacted
	// own means that this process has uploaded that end, or that the store names it as the history's holder.
	own bool
	// verified is the last archived entry that this process has found in its log, which may be compacted by now.
	verified position
	known    []stamp.Fingerprint // other entries of its log, with group zero
}

func (e evidence) decideDescent(end position) descent {
	switch {
	case end.Index > e.applied.Index || end.Term > e.applied.Term:
		return descentRefuted
	case e.local.Index != 0 && !e.local.matches(end):
		return descentRefuted
	case e.local.isSame(end):
		return descentProven
	case e.contradicts(end):
		return descentRefuted
	case e.own || e.verified.isSame(end):
		return descentProven
	//mutant:true 1 archive-reused-term-continues
	//mutant:true 2 archive-shorter-term-continues
	case e.sharesElection(end) && e.termReaches(end):
		return descentProven
	}
	return descentUnknown
}

// hasForked reports whether this log can never reach end. Unlike decideDescent, it allows for a member that lags.
func (e evidence) hasForked(end position) bool {
	if e.local.Index != 0 {
		return !e.local.matches(end)
	}
	return e.contradicts(end)
}

// contradicts reports whether no log can have both end and the known entries.
func (e evidence) contradicts(end position) bool {
	first := firstCommandOf(e.known, end.Point)
	if first != 0 && end.FirstCommand != 0 && first != end.FirstCommand {
		return true
	}
	at := stamp.Fingerprint{Term: end.Term, Index: end.Index, Sum: stamp.SumPosition}
	return slices.ContainsFunc(e.known, func(f stamp.Fingerprint) bool { return stamp.Conflict(f, at) })
}

// sharesElection reports whether this log and that of end's uploader have a command of end's term in common.
func (e evidence) sharesElection(end position) bool {
	if end.FirstCommand != 0 && end.FirstCommand == firstCommandOf(e.known, end.Point) {
		return true
	}
	// The history's ID would not do: two stores can have different logs under one ID.
	sameUploader := end.Writer != 0 && e.verified.Writer == end.Writer
	return sameUploader && e.verified.Term == end.Term && e.verified.isCommand()
}

// termReaches reports whether end's term, if this log has it, lasts until end's index.
func (e evidence) termReaches(end position) bool {
	return e.local.matches(end) || slices.ContainsFunc(e.known, func(f stamp.Fingerprint) bool {
		startsNextTerm := f.Term == end.Term+1 && f.Sum == stamp.SumNoop
		return f.Term == end.Term && f.Index >= end.Index || startsNextTerm && f.Index > end.Index
	})
}

// firstCommandOf returns the CRC of the first command of p's term, or zero if it is unknown or comes after p.
func firstCommandOf(known []stamp.Fingerprint, p Point) uint32 {
	for _, f := range known {
		if f.Term == p.Term && f.Index <= p.Index && f.Sum >= stamp.SumCommand {
			return uint32(f.Sum)
		}
	}
	return 0
}
