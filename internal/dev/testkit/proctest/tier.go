package proctest

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/unixonly"
)

// Require declares that a test starts a process, and skips the test under go test -short. Start, NewCluster and Balsa
// call it. A test that starts a process in another way calls it first.
// It also skips the test on Windows, which lacks the signals and the shell that these tests use.
func Require(t testing.TB) {
	t.Helper()
	unixonly.Require(t, "signals and a shell")
	RequireOnAnySystem(t)
}

// RequireOnAnySystem is Require for a test that also works on Windows.
func RequireOnAnySystem(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("starts a process, and runs without -short")
	}
}
