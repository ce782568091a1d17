package lineage

import (
	"slices"

	"github.com/balsa-raft/balsa/raft"
)

// A reverted cluster reuses indexes and terms, but no command: each has a random number. So two logs that share a
// command have that term from the same election, and agree for as long as both stay in that term (§3.5).

func compareLogs(own, other Log) Result {
	if areForked(own, other) {
		return conclusive(Forked)
	}
	relation, shorter, longer := Same, own, other
	if order := own.Last.Compare(other.Last); order < 0 {
		relation = Behind
	} else if order > 0 {
		relation, shorter, longer = Ahead, other, own
	}
	switch {
	case own.contains(other) || other.contains(own):
		return conclusive(relation)
	// With equal ends, the terms of own count: it is the log that a caller may give up, and the other may know fewer.
	case longer.hasTermsOf(shorter):
		return presumed(relation) // a fingerprint that one of them lacks could show a fork
	}
	return unknown
}

func areForked(a, b Log) bool {
	if a.hasLastCommandOf(b) || b.hasLastCommandOf(a) {
		return false // the entries outrank the fingerprints, which may include a commit that the log has lost
	}
	return a.contradicts(b.end()) || b.contradicts(a.end()) || haveConflict(a, b)
}

// hasLastCommandOf reports whether l has the last entry of prefix, and the same command at or before it.
func (l Log) hasLastCommandOf(prefix Log) bool {
	end := prefix.end()
	return slices.ContainsFunc(l.Entries, func(e Entry) bool {
		sharesCommand := e.isCommand() || e.Command != "" && end.Command != ""
		return e.IsSame(end) && sharesCommand
	})
}

// contradicts reports whether l has another entry in place of e, or e's term from another election.
func (l Log) contradicts(e Entry) bool {
	isOtherEntry := func(own Entry) bool { return own.Index == e.Index && !own.Matches(e) }
	first := FirstCommand(l.Fingerprints, e.Position)
	isOtherElection := first != 0 && e.FirstCommand != 0 && first != e.FirstCommand
	return isOtherElection || slices.ContainsFunc(l.Entries, isOtherEntry)
}

// haveConflict reports whether no log can have the fingerprints and the last entries of both.
func haveConflict(a, b Log) bool {
	for own := range a.known {
		for theirs := range b.known {
			if conflict(own, theirs) {
				return true
			}
		}
	}
	return false
}

// contains reports whether l provably has all entries of prefix, which it does not contradict.
func (l Log) contains(prefix Log) bool {
	end := prefix.end()
	switch {
	case !l.Last.Reaches(end.Position):
		return false
	case slices.ContainsFunc(l.Entries, end.IsSame):
		// For a no-op in an archive of 0.4.0, which records no earlier command, this is all the evidence there is.
		return true
	//mutant:true 1 archive-reused-term-continues
	//mutant:true 2 archive-shorter-term-continues
	case l.sharesLastElection(prefix) && l.termReaches(end.Position):
		return true
	}
	return false
}

// sharesLastElection reports whether two logs have a command of prefix's last term in common.
func (l Log) sharesLastElection(prefix Log) bool {
	end := prefix.end()
	if end.FirstCommand != 0 && end.FirstCommand == FirstCommand(l.Fingerprints, end.Position) {
		return true
	}
	return slices.ContainsFunc(prefix.Entries, func(e Entry) bool {
		return e.Term == end.Term && e.isCommand() && slices.ContainsFunc(l.Entries, e.IsSame)
	})
}

// termReaches reports whether p's term, if this log has it, lasts until p's index.
func (l Log) termReaches(p Position) bool {
	for f := range l.known {
		isInTerm := f.Term == p.Term && f.Index >= p.Index
		startsNextTermLater := f.Term == p.Term+1 && f.Sum == SumNoop && f.Index > p.Index
		if isInTerm || startsNextTermLater {
			return true
		}
	}
	return slices.ContainsFunc(l.Entries, func(e Entry) bool { return e.Position == p })
}

// hasTermsOf reports whether l has the same terms as prefix, from the last one in which that has a command. Only a
// command tells two elections of one term apart. If both have all their fingerprints, l then contains prefix.
func (l Log) hasTermsOf(prefix Log) bool {
	haveFingerprints := len(l.Fingerprints) > 0 && len(prefix.Fingerprints) > 0
	if !haveFingerprints || l.Last.Term == 0 || !l.Last.Reaches(prefix.Last) {
		return false
	}
	since, last := prefix.Last.Term, prefix.Last.Term
	for _, f := range prefix.Fingerprints {
		since = min(since, f.Term)
	}
	for _, f := range prefix.Fingerprints {
		if f.Sum >= SumCommand {
			since = max(since, min(f.Term, last))
		}
	}
	return slices.Equal(l.terms(since, last), prefix.terms(since, last))
}

// terms returns those in a range of which the log has fingerprints.
func (l Log) terms(first, last raft.Term) (terms []raft.Term) {
	for _, f := range l.Fingerprints {
		if max(first, 1) <= f.Term && f.Term <= last {
			terms = append(terms, f.Term)
		}
	}
	slices.Sort(terms)
	return slices.Compact(terms)
}

// end returns what is known about the last entry.
func (l Log) end() Entry {
	e := Entry{Position: l.Last}
	if i := slices.IndexFunc(l.Entries, func(e Entry) bool { return e.Position == l.Last }); i >= 0 {
		e = l.Entries[i]
	}
	if e.FirstCommand == 0 {
		e.FirstCommand = FirstCommand(l.Fingerprints, l.Last)
	}
	return e
}

// known yields the fingerprints, and the position of the last entry.
func (l Log) known(yield func(Fingerprint) bool) {
	for _, f := range l.Fingerprints {
		if !yield(f) {
			return
		}
	}
	if l.Last.Term != 0 {
		yield(Fingerprint{Group: l.Group, Term: l.Last.Term, Index: l.Last.Index, Sum: SumPosition})
	}
}
