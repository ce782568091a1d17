// Package balsatest tests the state machines of applications that embed Balsa. It checks that a state machine meets the
// contract of balsa.StateMachine and, if it persists its own state, that of balsa.Durable. The compiler cannot check
// either. This package is stable.
//
//	func TestStateMachine(t *testing.T) {
//		balsatest.StateMachine(t,
//			func() balsa.StateMachine[int, int] { return &counter{} },
//			func(r *rand.Rand) int { return r.IntN(100) },
//			balsatest.Options[int, int]{})
//	}
//
// Whatever breaks the contract goes wrong late otherwise, and on one member only: the order of a map gets into an
// answer; a snapshot lacks a field, or changes while it is written; Restore leaves something of the old state, or
// takes half a snapshot for a whole one; a crash separates a state from its place in the log.
//
// NewCluster starts a whole cluster in a test, whose members can be stopped, killed, cut off and started again:
//
//	c := balsatest.NewCluster(t, 3, newCounter)
//	c.Leader().Kill()
//	c.Leader().Propose(1) // another member leads now
//
// In a bubble of testing/synctest no time is lost with that.
//
// # How machines are compared
//
// Random commands make a history, and several machines execute it. The tests give the commands in batches of every
// kind, replace machines by others that were restored from their snapshots, and let machines crash and go on.
// Whatever has happened to a machine, it must answer each command in the same way. So the tests see of the state
// only what commands answer: a command without a Reply has the zero result, and tests little. Options.State adds what
// the machine's readers see.
//
// A machine that has a method Close() error is closed when it is not needed any more. Histories depend only on
// Options.Seed, so a test that has failed fails again.
//
// # What it does not do
//
// StateMachine and Durable run no cluster: NewCluster and sim.Test do. They do not test that commands do the right
// thing, only that they do the same everywhere. They flip no bits in snapshots: Balsa's checksums find those before
// Restore sees them. Run the tests with the race detector too: it sees whether a snapshot and Apply use the same
// memory at the same time.
package balsatest
