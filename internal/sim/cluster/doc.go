// Package cluster runs the members of a simulated cluster.
//
// Each member runs the real code of package host, on an in-memory disk, a drifting clock and simulated links. This
// package replaces a host's environment: it opens the host, steps its components one at a time, delivers its packets,
// and kills its process at any moment, even in the middle of a write. A run is one World; it runs in one goroutine, and
// the seed determines it.
//
// The package neither checks properties nor injects faults. The packages that import it do, through:
//
//   - Hooks (hooks.go): callbacks at each stage in the life of a process or a message.
//   - Notes (notes.go): state that another package attaches to a member or a run.
//
// Start reading at World, then Member.start and Member.Step, then Network.send.
package cluster
