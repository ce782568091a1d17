// Package parallel overlaps disk reads, whose latency would otherwise add up.
package parallel

import (
	"cmp"
	"iter"
	"slices"
	"sync"
)

// Reads is how many reads one operation has in flight. Each takes a thread.
const Reads = 16

// Split divides items into at most Reads consecutive parts.
func Split[T any](items []T) iter.Seq[[]T] {
	return slices.Chunk(items, max(1, (len(items)+Reads-1)/Reads))
}

// Each calls read concurrently with the parts of Split, and returns the error of the first that fails.
func Each[T any](items []T, read func(part []T) error) error {
	var errs [Reads]error
	var running sync.WaitGroup
	for i, part := range slices.Collect(Split(items)) {
		running.Go(func() { errs[i] = read(part) })
	}
	running.Wait()
	return cmp.Or(errs[:]...)
}
