package main

import "testing"

func TestCountsRuns(t *testing.T) {
	dir := t.TempDir()
	for want := int64(1); want <= 2; want++ {
		if got, err := run(t.Context(), dir); err != nil || got != want {
			t.Fatalf("got %d, %v, want %d", got, err, want)
		}
	}
}
