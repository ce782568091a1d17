package lineage

import (
	"fmt"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/raft"
)

// wholeLog has all entries from index 1 on.
type wholeLog []raft.Entry

// allLogs returns every log of up to a length that a cluster can write, if reverts let it use each term twice.
func allLogs(length int) []wholeLog {
	all := []wholeLog{{
		{Index: 1, Term: 1, Type: raft.EntryNoop}, {Index: 2, Term: 1, Type: raft.EntryCommand, Data: []byte("first")},
	}}
	for i := 0; len(all[i]) < length; i++ {
		last := all[i][len(all[i])-1]
		add := func(e raft.Entry) {
			e.Index = last.Index + 1
			all = append(all, append(slices.Clone(all[i]), e))
		}
		add(raft.Entry{Term: last.Term + 1, Type: raft.EntryNoop})
		add(raft.Entry{Term: last.Term + 2, Type: raft.EntryNoop})
		add(raft.Entry{Term: last.Term, Type: raft.EntryCommand, Data: fmt.Append(nil, "a", i)})
		if last.Type == raft.EntryNoop { // another leader of that term
			add(raft.Entry{Term: last.Term, Type: raft.EntryCommand, Data: fmt.Append(nil, "b", i)})
		}
	}
	return all
}

func sameData(a, b raft.Entry) bool  { return string(a.Data) == string(b.Data) }
func sameEntry(a, b raft.Entry) bool { return a.Term == b.Term && sameData(a, b) }

// naiveCompare compares every entry.
func naiveCompare(a, b wholeLog, equal func(a, b raft.Entry) bool) Relation {
	switch shared := min(len(a), len(b)); {
	case !slices.EqualFunc(a[:shared], b[:shared], equal):
		return Forked
	case len(a) < len(b):
		return Behind
	case len(a) > len(b):
		return Ahead
	}
	return Same
}

func (l wholeLog) Entries(_ raft.GroupID, i, _ raft.Index, _ uint64) ([]raft.Entry, error) {
	return l[i-1 : i], nil
}

// member is the log of a member that has joined from a snapshot of some entries, and lacks their fingerprints.
func (l wholeLog) member(snapshot int) Log {
	last := l[len(l)-1]
	log := Log{Last: Position{last.Term, last.Index}}
	for _, e := range l[snapshot:] {
		start, _ := StartOfTerm(l, 0, e.Index, last.Index)
		log.Fingerprints = append(log.Fingerprints, start...)
	}
	if snapshot > 0 {
		log.Fingerprints = append(log.Fingerprints, Fingerprint{Term: l[snapshot-1].Term, Index: raft.Index(snapshot)})
	}
	return log
}

func (l wholeLog) entry() Entry {
	known := l.member(0)
	e := Entry{Position: known.Last, FirstCommand: FirstCommand(known.Fingerprints, known.Last)}
	for _, each := range l {
		e.Hash = "#" + string(each.Data)
		if each.Type == raft.EntryCommand {
			e.Command = e.Hash
		}
	}
	return e
}

// archived is what an archive stores of its end.
func (l wholeLog) archived() Log { return Log{Last: l.entry().Position, Entries: []Entry{l.entry()}} }

// readable is a log that can still read all its entries.
func (l wholeLog) readable() Log {
	log := Log{Last: l.entry().Position}
	for i := range l {
		log.Entries = append(log.Entries, l[:i+1].entry())
	}
	return log
}

// views returns all that may be known of a log.
func (l wholeLog) views() []Log {
	end, compacted := l.entry().Position, l.entry()
	compacted.Hash, compacted.Command = "", ""
	all := []Log{
		{}, {Last: end}, {Fingerprints: l.member(0).Fingerprints}, l.archived(), l.readable(),
		{Last: end, Entries: []Entry{compacted}}, {Last: end, Entries: []Entry{l.entry(), l[:len(l)-1].entry()}},
	}
	for snapshot := range len(l) + 1 {
		all = append(all, l.member(snapshot))
	}
	return all
}

func relationOf(a, b Log) Result { return Compare(Record{Log: a}, Record{Log: b}) }

// TestConclusiveIsTrue: however little is known of two logs, a conclusive result is right, and both sides agree.
func TestConclusiveIsTrue(t *testing.T) {
	long.Sweep(t)
	mirror := map[Relation]Relation{Same: Same, Behind: Ahead, Ahead: Behind, Forked: Forked, Unknown: Unknown}
	logs := allLogs(5)
	for i, a := range logs {
		for _, b := range logs[i:] {
			// Two logs that differ only in the terms of no-ops hold the same data, so either result is right.
			exact, byData, theirs := naiveCompare(a, b, sameEntry), naiveCompare(a, b, sameData), b.views()
			for _, x := range a.views() {
				for _, y := range theirs {
					got, reverse := relationOf(x, y), relationOf(y, x)
					mayErr := !got.Conclusive && (exact == Forked || x.Last.Index == 0 || y.Last.Index == 0)
					if !mayErr && !got.Is(exact, byData, Unknown) {
						t.Fatalf("%v, want %s, for\n%+v of %v\n%+v of %v", got, exact, x, a, y, b)
					}
					isOneSided := x.Last == y.Last && !got.Conclusive && !reverse.Conclusive // see TestPresumedPrefix
					if !isOneSided && reverse != (Result{mirror[got.Relation], got.Conclusive}) {
						t.Fatalf("%v, but %v in reverse, for\n%+v\n%+v", got, reverse, x, y)
					}
				}
			}
		}
	}
}

// TestPresumedPrefix: a log is not given up for one that knows nothing about the term of its last command.
func TestPresumedPrefix(t *testing.T) {
	logs := allLogs(5)
	for _, a := range logs {
		var term raft.Term
		for _, e := range a {
			if e.Type == raft.EntryCommand {
				term = e.Term
			}
		}
		for _, b := range logs {
			for i, snapshot := range b {
				if got := relationOf(a.member(0), b.member(i+1)); snapshot.Term > term && got.Is(Same, Behind) {
					t.Fatalf("%v for\n%v\n%v after %d", got, a, b, snapshot.Index)
				}
			}
		}
	}
}

// TestEnoughEvidence: what members and archives usually know decides every case.
func TestEnoughEvidence(t *testing.T) {
	long.Sweep(t)
	logs := allLogs(6)
	for _, a := range logs {
		member, readable := a.member(0), a.readable()
		for _, b := range logs {
			want := naiveCompare(a, b, sameEntry)
			if got := relationOf(member, b.member(0)); !got.Is(want) && (want != Forked || !got.Is(Unknown)) {
				t.Fatalf("two members: %v, want %s, for\n%v\n%v", got, want, a, b)
			}
			if len(a) < len(b) {
				continue
			}
			if got := relationOf(readable, b.archived()); !got.Proves(want, naiveCompare(a, b, sameData)) {
				t.Fatalf("a log and an archive: %v, want %s, for\n%v\n%v", got, want, a, b)
			}
			end, next := b[len(b)-1], a[min(len(b), len(a)-1)]
			endsInCommand := want != Forked && end.Type == raft.EntryCommand
			termEndIsKnown := next.Term == end.Term+1 || member.Last.Term == end.Term
			if got := relationOf(member, b.archived()); endsInCommand && termEndIsKnown && !got.Proves(want) {
				t.Fatalf("a compacted log and an archive: %v, want %s, for\n%v\n%v", got, want, a, b)
			}
		}
	}
}

// TestReusedTerm: the fingerprints of a handshake, and the end of an archive, show two leaders of one term.
func TestReusedTerm(t *testing.T) {
	logs := allLogs(5)
	for _, a := range logs {
		for _, b := range logs {
			x, y := a.entry(), b.entry()
			haveCommands := x.FirstCommand != 0 && y.FirstCommand != 0
			if x.Term != y.Term || !haveCommands || naiveCompare(a, b, sameEntry) != Forked {
				continue
			}
			own, theirs := OfFingerprints(a.member(0).Fingerprints...), OfFingerprints(b.member(0).Fingerprints...)
			if !Compare(own, theirs).Proves(Forked) {
				t.Fatalf("a handshake overlooks the fork of\n%v\n%v", a, b)
			}
			if len(a) <= len(b) && !Compare(own, Record{Log: b.archived()}).Proves(Forked) {
				t.Fatalf("an uploader overlooks the fork of\n%v\n%v", a, b)
			}
			for i := range theirs.Log.Fingerprints {
				theirs.Log.Fingerprints[i].Group++
			}
			if got := Compare(own, theirs); got != unknown {
				t.Fatalf("the logs of two groups: %v", got)
			}
		}
	}
}

// TestCompactedLog: an uploader's proof is right with any one entry and any one fingerprint of its log.
func TestCompactedLog(t *testing.T) {
	logs := allLogs(5)
	for _, a := range logs {
		whole, entries := a.member(0), a.readable().Entries
		for _, e := range entries {
			whole.Fingerprints = append(whole.Fingerprints, Fingerprint{Term: e.Term, Index: e.Index})
		}
		for _, b := range logs {
			exact, byData, archived := naiveCompare(a, b, sameEntry), naiveCompare(a, b, sameData), b.readable()
			for _, e := range entries {
				for _, f := range whole.Fingerprints {
					own := Log{Last: whole.Last, Entries: []Entry{e}, Fingerprints: []Fingerprint{f}}
					if got := relationOf(own, archived); got != unknown && !got.Proves(exact, byData) {
						t.Fatalf("%v, want %s, for\n%+v of %v\n%v", got, exact, own, a, b)
					}
				}
			}
		}
	}
}

// TestOldArchive: an archive of 0.4.0 has only the hash of its last entry. A shared command outranks the fingerprint of
// a commit that the log has lost, and a no-op does not.
func TestOldArchive(t *testing.T) {
	for _, test := range []struct {
		own, archived Entry
		hasLostCommit bool
		want          Relation
	}{
		{Entry{Hash: "c", Command: "c"}, Entry{Hash: "d"}, false, Forked},
		{Entry{Hash: "no-op", Command: "c"}, Entry{Hash: "no-op"}, false, Ahead},
		{Entry{Hash: "c", Command: "c"}, Entry{Hash: "c"}, true, Ahead},
		{Entry{Hash: "no-op", Command: "c"}, Entry{Hash: "no-op", Command: "c"}, true, Ahead},
		{Entry{Hash: "no-op", Command: "c"}, Entry{Hash: "no-op"}, true, Forked},
		{Entry{Hash: "no-op"}, Entry{Hash: "no-op", Command: "c"}, true, Forked},
	} {
		test.own.Position, test.archived.Position = Position{2, 5}, Position{2, 5}
		own := Log{Last: Position{2, 6}, Entries: []Entry{test.own}}
		if test.hasLostCommit {
			own.Fingerprints = []Fingerprint{{Term: 1, Index: 9}}
		}
		archived := Log{Last: Position{2, 5}, Entries: []Entry{test.archived}}
		got, reverse := relationOf(own, archived), relationOf(archived, own)
		if got != conclusive(test.want) || reverse.Proves(Forked) != (test.want == Forked) {
			t.Errorf("%+v: got %v, and %v in reverse", test, got, reverse)
		}
	}
}

// TestEmptyLog: an empty log is a prefix of any other, but a log that was not read is not.
func TestEmptyLog(t *testing.T) {
	empty, other := Log{Fingerprints: []Fingerprint{{}}}, allLogs(2)[0].member(0)
	got := []Result{relationOf(empty, other), relationOf(Log{}, other), relationOf(empty, Log{Last: other.Last})}
	if want := []Result{presumed(Behind), unknown, unknown}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
