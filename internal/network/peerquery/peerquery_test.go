package peerquery

import (
	"fmt"
	"testing"
)

// TestReleasedEncoding: both ends share these values, so otherwise only a cluster with an older release would fail.
func TestReleasedEncoding(t *testing.T) {
	got := fmt.Sprintf("%s %s %d %d %d %d", ConnectedAt, Replace{10, 11, 12}, NoLeader, Pending, Connected, Committed)
	if want := "@ =a.b.c 1 2 3 4"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
