//go:build race

package host

// The race detector slows single-goroutine tests down and finds nothing in them, so they do less work under it.
const raced = true
