package cli

import (
	"errors"
	"fmt"
	"testing"

	"github.com/balsa-raft/balsa/internal/base/badinput"
	"github.com/balsa-raft/balsa/internal/base/condition"
)

// TestExitCode: scripts tell invalid input from a failure, also if a package below the commands has found it.
func TestExitCode(t *testing.T) {
	below := badinput.Errorf("wrong")
	for _, test := range []struct {
		err  error
		want int
	}{
		{errors.New("failed"), ExitFailure},
		{fmt.Errorf("wrapped: %w", below), ExitInput},
		{&ExitError{ExitCorrupt, below}, ExitCorrupt},
		{WithExitCode(errors.Join(condition.Sentinel(condition.Removed, "removed"), below)), ExitInput},
	} {
		if got, _ := ExitCode(test.err); got != test.want {
			t.Errorf("%v: got %d, want %d", test.err, got, test.want)
		}
	}
}
