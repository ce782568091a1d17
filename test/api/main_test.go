package api_test

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/long"
)

func TestMain(m *testing.M) {
	long.Overlap()
	m.Run()
}
