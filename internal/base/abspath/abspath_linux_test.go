package abspath

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/nobody"
)

func TestOfBelowClosedDirectory(t *testing.T) {
	nobody.ChdirBelowClosed(t)
	if got := Of("data"); got != "data" {
		t.Errorf("got %q, which this user cannot reach", got)
	}
}
