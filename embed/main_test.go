package embed

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

func TestMain(m *testing.M) {
	long.Overlap()
	m.Run()
}
