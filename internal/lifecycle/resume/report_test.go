package resume

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// votedLog has seen a later term than that of its last entry, and fails to read one entry.
type votedLog struct {
	testLog
	unreadable raft.Index
}

var errUnreadable = errors.New("unreadable")

func (l votedLog) Group(g raft.GroupID) wal.Recovered {
	r := l.testLog.Group(g)
	r.HardState.CurrentTerm = 40
	return r
}

func (l votedLog) Entries(g raft.GroupID, from, to raft.Index, bytesMax uint64) ([]raft.Entry, error) {
	if from == l.unreadable || int(from) <= l.compacted {
		return nil, errUnreadable
	}
	return l.testLog.Entries(g, from, to, bytesMax)
}

func fullReport(t *testing.T) Report {
	evidence := datadir.RevertEvidence{
		Peers: []datadir.PeerStamp{{Peer: 2, Incarnation: 21}},
		Commits: []datadir.Commit{
			{Group: Group - 1, Index: 11, Term: 12, KnownIn: 13},
			{Group: Group, Index: 4, Term: 2, KnownIn: 3},
			{Group: Group + 1, Index: 14, Term: 15, KnownIn: 16},
		},
		Fingerprints: []lineage.Fingerprint{{Group: Group, Term: 1, Index: 1, Sum: lineage.SumNoop}},
	}
	id := datadir.Identity{ClusterID: 7, Member: 8, Incarnation: 9}
	r, err := NewReport(id, votedLog{testLog: testLog{"aaabbcc", 2}}, raft.NewConfiguration(2, 8), evidence)
	if err != nil {
		t.Fatal(err)
	}
	want := Report{
		Identity: id, Term: 40,
		Last: lineage.Position{Term: 3, Index: 7}, Committed: lineage.Position{Term: 2, Index: 4},
		Configuration: raft.AppendConfiguration(nil, raft.NewConfiguration(2, 8)), Stamps: evidence.Peers,
		Fingerprints: r.Fingerprints,
	}
	if !reflect.DeepEqual(r, want) || !slices.Contains(r.Fingerprints, evidence.Fingerprints[0]) {
		t.Fatalf("got %+v\nwant %+v", r, want)
	}
	return r
}

func TestReportRoundTrip(t *testing.T) {
	r := fullReport(t)
	r.HasLeader, r.Starting, r.Reverted, r.HasFloor = true, true, true, true
	r.Nonce, r.Lost = 1<<63+1, lineage.Position{Term: 5, Index: raft.UnknownIndex}
	got, err := ReadReport(iotest.OneByteReader(bytes.NewReader(r.Encode())))
	if err != nil || !reflect.DeepEqual(got, r) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, r)
	}
}

// TestReportHasTheEndsOfEachTerm, and only true positions. A peer finds a fork only where it has one to compare.
func TestReportHasTheEndsOfEachTerm(t *testing.T) {
	for _, l := range allLogs() {
		r, err := NewReport(datadir.Identity{}, votedLog{testLog: l}, raft.Configuration{}, datadir.RevertEvidence{})
		if err != nil {
			t.Fatalf("%v: %v", l, err)
		}
		has := map[raft.Index]bool{}
		for _, f := range r.Fingerprints {
			if f.Group != Group || f.Term != l.term(f.Index) {
				t.Fatalf("%v has no entry %+v", l, f)
			}
			has[f.Index] = has[f.Index] || f.Sum == lineage.SumPosition
		}
		base, last := raft.Index(l.compacted), raft.Index(len(l.entries))
		for i := max(base, 1); i <= last; i++ {
			isEnd := i <= base+1 || i == last || l.term(i-1) != l.term(i) || l.term(i+1) != l.term(i)
			if isEnd && !has[i] {
				t.Fatalf("%v lacks the position of entry %d: %+v", l, i, r.Fingerprints)
			}
		}
	}
}

// TestReportOfUnreadableLog: without the fingerprint of one term, a fork would pass for a prefix.
func TestReportOfUnreadableLog(t *testing.T) {
	for i := raft.Index(1); i <= 6; i++ {
		log := votedLog{testLog{entries: "aabbcc"}, i}
		_, err := NewReport(datadir.Identity{}, log, raft.Configuration{}, datadir.RevertEvidence{})
		if err != errUnreadable {
			t.Errorf("entry %d is unreadable: got %v", i, err)
		}
	}
}

// manyTerms has a no-op for each term.
type manyTerms raft.Index

func (n manyTerms) Group(raft.GroupID) wal.Recovered {
	r := wal.Recovered{FirstIndex: 1, LastIndex: raft.Index(n)}
	for i := range raft.Index(n) {
		r.Terms = append(r.Terms, raft.TermRun{Term: raft.Term(i + 1), First: i + 1})
	}
	return r
}

func (manyTerms) Entries(_ raft.GroupID, i, _ raft.Index, _ uint64) ([]raft.Entry, error) {
	return []raft.Entry{{Term: raft.Term(i), Index: i, Type: raft.EntryNoop}}, nil
}

func TestReportHasTheNewestTerms(t *testing.T) {
	const n = 3 * termsMax
	r, err := NewReport(datadir.Identity{}, manyTerms(n), raft.Configuration{}, datadir.RevertEvidence{})
	noops := slices.DeleteFunc(r.Fingerprints, func(f lineage.Fingerprint) bool { return f.Sum != lineage.SumNoop })
	if err != nil || len(noops) != termsMax || noops[0].Term != n-termsMax+1 {
		t.Errorf("got %v, %v", noops, err)
	}
}

func TestInvalidReports(t *testing.T) {
	for name, test := range map[string]struct {
		change  func(*Report)
		isValid bool
	}{
		"an entry of the current term": {func(r *Report) { r.Last.Term = r.Term }, true},
		"an entry of a later term":     {func(r *Report) { r.Last.Term = r.Term + 1 }, false},
		"the highest term":             {func(r *Report) { r.Term = 1<<62 - 1 }, true},
		"a term that could overflow":   {func(r *Report) { r.Term = 1 << 62 }, false},
		"the highest index":            {func(r *Report) { r.Last.Index = raft.UnknownIndex - 1 }, true},
		"an unknown index":             {func(r *Report) { r.Last.Index = raft.UnknownIndex }, false},
		"a truncated configuration":    {func(r *Report) { r.Configuration = r.Configuration[:5] }, false},
		"too many bytes": {func(r *Report) {
			r.Stamps = make([]datadir.PeerStamp, reportBytesMax/40)
		}, false},
	} {
		r := fullReport(t)
		test.change(&r)
		if _, err := ReadReport(bytes.NewReader(r.Encode())); (err == nil) != test.isValid {
			t.Errorf("%s: got %v", name, err)
		}
	}
	// The decoder fills the other fields even if one has the wrong type.
	wrongType := strings.Replace(string(fullReport(t).Encode()), `"Reverted":false`, `"Reverted":1`, 1)
	if _, err := ReadReport(strings.NewReader(wrongType)); err == nil {
		t.Errorf("no error for %s", wrongType)
	}
}
