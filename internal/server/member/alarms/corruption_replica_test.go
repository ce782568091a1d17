package alarms

import (
	"fmt"
	"io"
	"testing"

	"github.com/balsa-raft/balsa"
)

// TestReplicasAreNotInTheMajority: each letter is a member's hash, and - is a member that is down.
func TestReplicasAreNotInTheMajority(t *testing.T) {
	for _, c := range []struct{ voters, replicas, differing string }{
		{"aab", "---", "b"}, {"aab", "bbb", "bbbb"}, {"aaa", "b", "b"}, {"a", "b", "ab"}, {"a", "ab", "b"},
	} {
		hashes, differing := c.voters+c.replicas, ""
		all := make([]memberHash, len(hashes))
		for i, hash := range hashes {
			all[i].member, all[i].Hash, all[i].isReplica = balsa.NodeID(i+1), uint32(hash), i >= len(c.voters)
			if hash == '-' {
				all[i].err = io.EOF
			}
		}
		for _, id := range compareHashes(all).differing {
			differing += fmt.Sprintf("%c", hashes[id-1])
		}
		if differing != c.differing {
			t.Errorf("%+v: got %s", c, differing)
		}
	}
}
