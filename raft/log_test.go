package raft

import "testing"

// TestCompactKeepsTerms: wherever a log is compacted, its base and its entries keep their terms, and no other has one.
func TestCompactKeepsTerms(t *testing.T) {
	terms := []Term{0, 1, 1, 2, 3, 3, 3, 0} // by index
	for base := Index(1); base <= 6; base++ {
		l := newLog(LogState{First: 1, Last: 6, Runs: []TermRun{{1, 1}, {2, 3}, {3, 4}}})
		l.compact(base)
		for i := Index(1); i <= 7; i++ {
			term, ok := l.term(i)
			if ok != (base <= i && i <= 6) || ok && term != terms[i] {
				t.Errorf("compacted up to %d: entry %d has term %d, %v", base, i, term, ok)
			}
		}
		if len(l.runs) > 0 && (l.runs[0] != TermRun{terms[base+1], base + 1}) {
			t.Errorf("compacted up to %d: the runs are %v", base, l.runs)
		}
	}
}
