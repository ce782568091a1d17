// Package cluster runs the members of a simulated cluster.
//
// Each member is package host's own code, on a disk in memory, a clock that is a little wrong, and links to the
// others. The package replaces what surrounds a host: it opens it, steps its parts one after the other,
// carries its packets, and ends its process at any moment, also in the middle of a write. A run is one World;
// everything in it happens in one goroutine, decided by the seed.
//
// The package itself neither checks properties nor decides what goes wrong. The packages after it do, by two means:
//
//   - Hooks (hooks.go) are functions that it calls at the moments of a member's life and of a message's way.
//   - Notes (notes.go) are what another package remembers of a member or of a run.
//
// To read it, start with World, then Member.start and Member.Step, then Network.send.
package cluster
