package archive

import (
	"fmt"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// modelLog is a committed log from index 1 on.
type modelLog []raft.Entry

// grown appends commands and elections. The first new entry is an election, as after any start.
func (l modelLog) grown(c *choices, length int, branch string) modelLog {
	l = slices.Clone(l)
	for start := len(l); len(l) < length; {
		e := raft.Entry{Index: raft.Index(len(l) + 1), Type: raft.EntryNoop}
		if len(l) > 0 {
			e.Term = l[len(l)-1].Term
		}
		if len(l) > start && c.flag() {
			e.Type, e.Data = raft.EntryCommand, fmt.Append(nil, branch, e.Index)
		} else {
			e.Term++
		}
		l = append(l, e)
	}
	return l
}

// fingerprints returns the no-op and the first command of each term.
func (l modelLog) fingerprints() (all []lineage.Fingerprint) {
	for i := range l {
		if l[i].Type == raft.EntryNoop || i == 0 || l[i-1].Type == raft.EntryNoop {
			all = append(all, lineage.FingerprintOf(0, &l[i]))
		}
	}
	return all
}

func (l modelLog) at(i int) position {
	p := positionOf(l[i-1])
	p.Command, p.Writer = lastCommand(l[:i]), 1
	p.FirstCommand = lineage.FirstCommand(l.fingerprints(), logPosition(p.Point))
	return p
}

// TestDescent compares decideDescent with the truth, for all short logs, their reverts, and what is left of them.
func TestDescent(t *testing.T) {
	long.Sweep(t)
	const archivedTo = 5
	sameEntry := func(a, b raft.Entry) bool { return positionOf(a) == positionOf(b) }
	forAll(func(c *choices) {
		original := modelLog{{Index: 1, Term: 1, Type: raft.EntryCommand, Data: []byte("first")}}
		original = original.grown(c, archivedTo+1, "original")
		own := original[:oneOf(c, 1, 2, 3, 4, 5, 6)].grown(c, 6, "reverted")
		end, e := original.at(archivedTo), evidence{applied: own.at(6).Point}
		if c.flag() {
			e.local = own.at(archivedTo)
		}
		hasPrints := c.flag()
		if hasPrints {
			e.known = own.fingerprints()
		}
		if i := oneOf(c, 0, 4, 6); i > 0 {
			e.known = append(e.known, lineage.Fingerprint{Index: own[i-1].Index, Term: own[i-1].Term})
		}
		if i := oneOf(c, 0, 2, 3, 5); i > 0 {
			e.verified = own.at(i)
			if !e.verified.isSame(original.at(i)) { // it is from another store
				e.verified.Writer = 2
			}
		}
		switch oneOf(c, "complete", "compacted", "0.4.0") {
		case "compacted":
			end.Hash, end.Command = "", ""
		case "0.4.0":
			if end.Hash != end.Command {
				return // such an entry says nothing about those before it
			}
			end = positionOf(original[archivedTo-1])
		}
		descends := slices.EqualFunc(own[:archivedTo], original[:archivedTo], sameEntry)
		inLog := e.local.Index != 0 && end.Hash != ""
		electedNext := hasPrints && end.FirstCommand != 0 && own[archivedTo].Type == raft.EntryNoop
		switch got := e.decideDescent(end); {
		case got == descentProven && !descends:
			t.Fatalf("%v continues %v: %+v", own, original, e)
		case got == descentRefuted && descends:
			t.Fatalf("%v counts as a revert of %v: %+v", own, original, e)
		case got != descentProven && descends && (inLog || electedNext):
			t.Fatalf("%v starts a new history after %v without a reason: %+v", own, original, e)
		}
	})
}

// TestDescentWithoutFingerprints is for a sole member, and for one that has joined in the middle of a term.
func TestDescentWithoutFingerprints(t *testing.T) {
	command := func(i raft.Index) position {
		return position{Point: at(i).Point, Hash: fmt.Sprint(i), Command: fmt.Sprint(i), Writer: 1}
	}
	forAll(func(c *choices) {
		e := evidence{
			applied: oneOf(c, at(4), at(9)).Point, own: c.flag(), verified: oneOf(c, position{}, command(3)),
			known: oneOf(c, nil, []lineage.Fingerprint{{Index: 6, Term: 1}}),
		}
		e.applied.Term = oneOf[raft.Term](c, 1, 2)
		termReaches := e.known != nil || e.applied.Term == 1
		want := e.applied.Index == 9 && (e.own || e.verified.Index != 0 && termReaches)
		if got := e.decideDescent(command(5)); (got == descentProven) != want {
			t.Fatalf("%+v: descent %d", e, got)
		}
	})
}
