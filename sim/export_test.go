package sim

import "testing"

// Find is Test for the given number of seeds, or Test's default if that is 0. It returns the error that Test would
// report.
func Find[C, R any](t *testing.T, m Machine[C, R], o Options, seeds int) error {
	return find(t, m, o, searchFlags{seeds: seeds})
}
