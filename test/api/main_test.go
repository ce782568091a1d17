package api_test

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/testkit/long"
)

func TestMain(m *testing.M) {
	long.Overlap()
	m.Run()
}
