package etcddata

import (
	"bytes"
	"fmt"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

func changeEntry(index, kind, id uint64, context string) Entry {
	b := protowire.AppendTag(number(number(nil, 2, kind), 3, id), 4, protowire.BytesType)
	return Entry{Index: index, Term: 1, Kind: 1, Data: protowire.AppendString(b, context)}
}

// TestVoters: a change that may be uncommitted adds a configuration, and one that etcd rejects changes nothing.
func TestVoters(t *testing.T) {
	add := changeEntry(1, changeAdd, 3, `{"peerURLs":["c"]}`)
	learner := changeEntry(1, changeAddLearner, 3, `{"peerURLs":["c"],"isLearner":true}`)
	promote := changeEntry(2, changeAdd, 3, `{"isPromote":true}`)
	for name, c := range map[string]struct {
		entries         []Entry
		applied, commit uint64
		stored          map[uint64]*Member
		want            string
	}{
		"add in flight":     {[]Entry{add}, 0, 0, nil, "[[1 2] [1 2 3]]"},
		"add committed":     {[]Entry{add}, 0, 1, nil, "[[1 2 3]]"},
		"add rejected":      {[]Entry{add}, 1, 1, nil, "[[1 2]]"},
		"add of removed":    {[]Entry{add}, 0, 1, map[uint64]*Member{3: nil}, "[[1 2]]"},
		"URL in use":        {[]Entry{changeEntry(1, changeAdd, 3, `{"peerURLs":["a"]}`)}, 0, 1, nil, "[[1 2]]"},
		"remove in flight":  {[]Entry{changeEntry(1, changeRemove, 2, "")}, 0, 0, nil, "[[1 2] [1]]"},
		"promote in flight": {[]Entry{learner, promote}, 0, 1, nil, "[[1 2] [1 2 3]]"},
		"stale db":          {[]Entry{learner, promote}, 2, 2, map[uint64]*Member{3: {IsLearner: true}}, "[[1 2 3]]"},
	} {
		l := Log{Members: []Member{{ID: 1, PeerURLs: []string{"a"}}, {ID: 2, PeerURLs: []string{"b"}}}}
		if err := l.extend(c.entries, c.applied, c.commit, c.stored); err != nil || fmt.Sprint(l.Voters) != c.want {
			t.Errorf("%s: got %v, %v, want %s", name, l.Voters, err, c.want)
		}
	}
}

// TestSnapshotReplacesEntries: entries that conflict with the leader's snapshot are not part of the log.
func TestSnapshotReplacesEntries(t *testing.T) {
	for term, want := range map[uint64]string{1: "one two", 2: ""} {
		w := newLogWriter()
		w.entry(1, "one")
		w.entry(2, "two")
		w.record(recordSnapshot, number(number(nil, 1, 1), 2, term))
		if got, err := readLog(w.b, 0, true); got != want || err != nil {
			t.Errorf("snapshot of term %d: got %q, %v, want %q", term, got, err, want)
		}
	}
}

func FuzzMembership(f *testing.F) {
	f.Add(changeEntry(1, changeAdd, 3, `{"peerURLs":["c"]}`).Data)
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = parseSnapshot(bytes.Clone(b))
		var l Log
		if _ = l.extend([]Entry{{Index: 1, Kind: 1, Data: b}}, 0, 0, nil); len(l.Members) > 1 {
			t.Errorf("one change adds %v", l.Members)
		}
	})
}
