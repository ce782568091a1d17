package datadir

import (
	"bytes"
	"encoding/hex"
	"testing"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/stamp"
)

var (
	someHistory = RevertEvidence{
		[]Start{{1, 2}}, []PeerStamp{{3, 4, stamp.Stamp{Position: 5, Start: 6}}}, []Commit{{7, 8, 9, 10}},
		[]lineage.Fingerprint{{Group: 7, Term: 1, Index: 2, Sum: 3}},
	}
	someStopped = Stopped{[]Revert{{1, 2}}, []LostWrite{{3, 4, 5}}, []Divergence{{6, 7, 8}}}
)

func TestGoldenHistory(t *testing.T) {
	for want, got := range map[string][]byte{
		"0100000001000000000000000200000000000000" +
			"010000000300000000000000040000000000000005000000000000000600000000000000" +
			"010000000700000000000000080000000000000009000000000000000a00000000000000" +
			"010000000700000000000000010000000000000002000000000000000300000000000000": someHistory.appendTo(nil),
		"0100000001000000000000000200000000000000" +
			"01000000030000000000000004000000000000000500000000000000" +
			"01000000060000000000000007000000000000000800000000000000": someStopped.appendTo(nil),
	} {
		if hex.EncodeToString(got) != want {
			t.Errorf("got %x, want %s", got, want)
		}
	}
}

func FuzzHistory(f *testing.F) {
	f.Add(someHistory.appendTo(nil))
	f.Add(someStopped.appendTo(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := listReader{rest: b}
		if h := decodeRevertEvidence(&r); r.isDone() && !bytes.Equal(h.appendTo(nil), b) {
			t.Errorf("%x is read as %v", b, h)
		}
		r = listReader{rest: b}
		if s := decodeStopped(&r); r.isDone() && !bytes.Equal(s.appendTo(nil), b) {
			t.Errorf("%x is read as %v", b, s)
		}
	})
}
