package newhistory

import "testing"

// membersOf has a letter for each member: an original, a copy that has known no leader, one that has since term 5, a
// member that has found in term 5 that a history is due, and a learner on a copy.
func membersOf(letters string) (members []witness) {
	for _, letter := range letters {
		members = append(members, map[rune]witness{
			'o': {isVoter: true},
			'c': {Evidence{IsCopy: true}, true},
			'5': {Evidence{IsCopy: true, Since: 5}, true},
			'd': {Evidence{DueIn: 5}, true},
			'l': {Evidence{IsCopy: true}, false},
		}[letter])
	}
	return members
}

func TestDecide(t *testing.T) {
	for _, test := range []struct {
		members string
		situation
		want verdict
	}{
		{"o", situation{}, verdict{}},
		{"c", situation{}, verdict{copiedQuorum, true}},
		{"co", situation{}, verdict{}},
		{"cc", situation{}, verdict{copiedQuorum, true}},
		{"coo", situation{}, verdict{}},
		{"cco", situation{}, verdict{copiedQuorum, true}},
		{"ccoo", situation{}, verdict{}},
		{"cccoo", situation{}, verdict{copiedQuorum, true}},
		{"oll", situation{}, verdict{}},
		{"cooll", situation{}, verdict{}},
		{"cll", situation{}, verdict{copiedQuorum, true}},

		{"55o", situation{startedIn: 4}, verdict{copiedQuorum, true}},
		{"555", situation{startedIn: 5}, verdict{}},
		{"55c", situation{startedIn: 6}, verdict{}},
		{"5cc", situation{startedIn: 6}, verdict{copiedQuorum, true}},
		{"doo", situation{startedIn: 4}, verdict{foundEarlier, true}},
		{"doo", situation{startedIn: 5}, verdict{}},

		{"ooo", situation{archived: 100, compacted: -1}, verdict{archiveAhead, true}},
		{"ooo", situation{archived: 100, compacted: 100, startedIn: 6}, verdict{archiveAhead, true}},
		{"ooo", situation{archived: 100, compacted: 101, startedIn: 6}, verdict{}},
		{"ooo", situation{archived: 100, compacted: 50, startedIn: 7}, verdict{}},
		{"ooo", situation{compacted: -1}, verdict{}},

		{"ooo", situation{isRestored: true}, verdict{restored, false}},
		{"o", situation{isForced: true}, verdict{forced, false}},
		{"o", situation{isForced: true, forceMayLackWrites: true}, verdict{forced, true}},
		{"c", situation{isForced: true}, verdict{forced, true}},
		{"o", situation{isForced: true, isRestored: true, forceMayLackWrites: true}, verdict{forced, true}},
		{"o", situation{forceMayLackWrites: true}, verdict{}},
	} {
		test.situation.members, test.term = membersOf(test.members), 7
		if got := decide(test.situation); got != test.want {
			t.Errorf("%+v: got %+v", test, got)
		}
	}
}

func TestTermOf(t *testing.T) {
	const cluster, term = 1<<64 - 3, 7
	for history, want := range map[uint64]uint64{
		0: 0, cluster: 0, cluster - 1: 0, 12345: 0, historyID(cluster, 5): 5, historyID(cluster, term): term,
	} {
		if got := termOf(history, cluster, term); got != want {
			t.Errorf("history %x: got term %d, want %d", history, got, want)
		}
	}
}
