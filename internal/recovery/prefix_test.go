package recovery

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// firstCommand adds the fingerprint of a term's first command.
func firstCommand(term raft.Term, index raft.Index, sum uint64) func(*Report) {
	return func(r *Report) {
		f := lineage.Fingerprint{Group: 1, Term: term, Index: index, Sum: lineage.SumCommand | sum}
		r.Fingerprints = append(r.Fingerprints, f)
	}
}

// TestRevertedSurvivor: only a log that is a prefix of the newest needs no --survivor.
func TestRevertedSurvivor(t *testing.T) {
	shared := firstCommand(2, 3, 7)
	newest := report(1, 4, 20, shared, firstCommand(4, 10, 8))
	for name, c := range map[string]struct {
		reverted Report
		decided  bool
	}{
		"prefix":              {report(2, 2, 5, shared), true},
		"no fingerprints":     {report(2, 2, 5), false},
		"term was used twice": {report(2, 2, 5, firstCommand(2, 3, 9)), false},
		"term of its own":     {report(2, 3, 7, shared, firstCommand(3, 7, 9)), false},
		"lost write":          {report(2, 2, 5, shared, func(r *Report) { r.LostWrite = 5 }), false},
	} {
		c.reverted.Stopped = true
		p, err := NewPlan([]Report{newest, c.reverted}, Options{Dead: []string{"n3", "n4"}})
		if (err == nil) != c.decided || err == nil && (p.Survivor != 1 || p.Chosen().Fingerprints != nil) {
			t.Errorf("%s: %s", name, describe(p, err))
		}
	}
}

// TestChecksumSkipsFingerprints: older releases compute the checksum without that field.
func TestChecksumSkipsFingerprints(t *testing.T) {
	f, err := Decode(File{Report: new(report(1, 2, 8, firstCommand(2, 3, 7)))}.Encode())
	old, _ := Decode(File{Report: new(report(1, 2, 8))}.Encode())
	if err != nil || f.Checksum != old.Checksum || len(f.Report.Fingerprints) != 1 {
		t.Errorf("%+v, %v", f, err)
	}
}
