package host

import (
	"encoding/hex"
	"testing"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/raft"
)

// TestGoldenTombstone pins the bytes of the file that a removed group leaves.
func TestGoldenTombstone(t *testing.T) {
	r := directory.Tombstone{
		HardState: raft.HardState{CurrentTerm: 7, VotedFor: 3},
		Former:    raft.Former{LastIndex: 100, LastTerm: 6, Members: raft.NewConfiguration(3)},
	}
	expect(t, "bytes", hex.EncodeToString(directory.TombstoneFile("").Encode(r.Body())),
		"42414c5341524d310700000000000000030000000000000064000000000000000600000000000000"+
			"010000000000000000000103000000000000000000000000000000220000fbd176f8")
}
