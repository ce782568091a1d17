package kv

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"
)

// TestAgreesWithMemoryStore replays a log that the memory store of 0.8.0 has applied. Such a member may be a peer, and
// a digest or a hash that differs would stop a member as diverged. Its snapshots must restore, and equal this store's.
//
// The file has the lines "apply <command> <digest> <Store.Hash>" and "snapshot <bytes>", in hex. It cannot be
// regenerated, because that store no longer exists.
func TestAgreesWithMemoryStore(t *testing.T) { eachStore(t, agreesWithMemoryStore) }

func agreesWithMemoryStore(t *testing.T, s *Store) {
	recorded, err := os.ReadFile("testdata/memory-store-0.8.0.txt")
	if err != nil {
		t.Fatal(err)
	}
	for i, line := range strings.Split(strings.TrimSpace(string(recorded)), "\n") {
		var data []byte
		if _, err := fmt.Sscanf(line, "snapshot %x", &data); err == nil {
			if got := snapshotOf(t, s); !bytes.Equal(got, data) {
				t.Fatalf("line %d: the snapshot is %x", i+1, got)
			}
			if err := s.Restore(bytes.NewReader(data)); err != nil {
				t.Fatalf("line %d: %v", i+1, err)
			}
			continue
		}
		var c Command
		var digest uint64
		var hash uint32
		if _, err := fmt.Sscanf(line, "apply %x %x %x", &data, &digest, &hash); err != nil {
			t.Fatalf("line %d: %v", i+1, err)
		}
		if err := c.UnmarshalBinary(data); err != nil {
			t.Fatalf("line %d: %v", i+1, err)
		}
		if got := digestOf(t, s, c); got.Sum != digest || s.Hash() != hash {
			t.Fatalf("line %d: %s gives digest %x and hash %x", i+1, show(c), got.Sum, s.Hash())
		}
	}
}
