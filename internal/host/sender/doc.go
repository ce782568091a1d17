// Package sender catches up lagging members: it streams snapshots and checkpoints to them in chunks, and has old
// entries read for them. Both are rate-limited, to protect client latency. An interrupted stream resumes.
//
// Any goroutine may queue work, with the methods in inbox.go. All else runs in the goroutine that calls Step.
package sender
