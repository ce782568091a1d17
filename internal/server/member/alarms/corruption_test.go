package alarms

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// hashOf is a member's response: a hash, and the revision and compaction at which it was made.
func hashOf(id balsa.NodeID, hash uint32, revision, compacted int64) memberHash {
	return memberHash{member: id, reached: true,
		HashKVResponse: kv.HashKVResponse{Hash: hash, HashRevision: revision, CompactRevision: compacted}}
}

func TestJudge(t *testing.T) {
	silent := func(id balsa.NodeID) memberHash { return memberHash{member: id, err: errors.New("connection refused")} }
	for _, test := range []struct {
		name string
		all  []memberHash
		want string // same, differing, unknown
	}{
		{"alone", []memberHash{hashOf(1, 7, 5, 2)}, "[1] [] []"},
		{"all the same", []memberHash{hashOf(1, 7, 5, 2), hashOf(2, 7, 5, 2), hashOf(3, 7, 5, 2)}, "[1 2 3] [] []"},
		{"one is corrupt", []memberHash{hashOf(1, 7, 5, 2), hashOf(2, 8, 5, 2), hashOf(3, 7, 5, 2)}, "[1 3] [2] []"},
		{"it is the one that asks", []memberHash{hashOf(1, 8, 5, 2), hashOf(2, 7, 5, 2), hashOf(3, 7, 5, 2)},
			"[2 3] [1] []"},
		{"one is silent", []memberHash{hashOf(1, 7, 5, 2), hashOf(2, 7, 5, 2), silent(3)}, "[1 2] [] [3]"},
		{"two differ and one is silent", []memberHash{hashOf(1, 7, 5, 2), hashOf(2, 8, 5, 2), silent(3)},
			"[] [1 2] [3]"},
		{"all are silent", []memberHash{hashOf(1, 7, 5, 2), silent(2), silent(3)}, "[1] [] [2 3]"},
		{"another revision", []memberHash{hashOf(1, 7, 5, 2), hashOf(2, 8, 4, 2), hashOf(3, 7, 5, 2)}, "[1 3] [] [2]"},
		{"another compaction", []memberHash{hashOf(1, 7, 5, 2), hashOf(2, 8, 5, 3), hashOf(3, 8, 5, 3)},
			"[1] [] [2 3]"},
		{"no majority", []memberHash{hashOf(1, 7, 5, 2), hashOf(2, 8, 5, 2), hashOf(3, 7, 5, 2), hashOf(4, 8, 5, 2)},
			"[] [1 2 3 4] []"},
		{"three kinds", []memberHash{hashOf(1, 7, 5, 2), hashOf(2, 8, 5, 2), hashOf(3, 9, 5, 2)}, "[] [1 2 3] []"},
		{"a majority of the responders is no quorum",
			[]memberHash{hashOf(1, 7, 5, 2), hashOf(2, 8, 5, 2), hashOf(3, 8, 5, 2), silent(4)}, "[] [1 2 3] [4]"},
	} {
		c := compareHashes(test.all)
		var unknown []balsa.NodeID
		for _, m := range c.unknown {
			unknown = append(unknown, m.member)
			if m.err == nil {
				t.Errorf("%s: no reason why %d is unknown", test.name, m.member)
			}
		}
		slices.Sort(c.Same)
		if got := fmt.Sprint(c.Same, c.differing, unknown); got != test.want {
			t.Errorf("%s: got %s, want %s", test.name, got, test.want)
		}
	}
}
