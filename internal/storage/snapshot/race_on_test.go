//go:build race

package snapshot

// The race detector slows down single-goroutine tests and finds nothing in them, so they do less work under it.
const raceEnabled = true
