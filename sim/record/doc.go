// Package record defines the output of a simulation: violations, counters, coverage, a machine-readable trace and a
// human-readable story. This is an advanced package: package sim re-exports what most tests need.
//
// Users of the simulator name its types by package sim, which has aliases of them.
//
// Begin to read at Recorder, which takes in what happens. It never draws a random number, and changes nothing in a
// run but that a failure halts it. So a run is the same whether its story is wanted or not.
//
// A failure is a Violation: it names one of Properties, and has a Subject. The trail picks from everything that
// has happened the few events that bear on the subject, and the summary shows a failure on one screen, with its
// trail.
//
// # To add a property
//
// Call Fail with its name where it is checked, and give it a row in Properties: a test finds names without one.
// Pass what the failure is about as values of raft.NodeID, raft.Index and raft.Term, not as numbers: the trail is
// picked by these types (SubjectOf).
//
// # To add a situation that runs must reach
//
// Add a State and its name in coverage.go, and call Reach where it comes up. If it comes up less than ten times in
// 800 seeds, it also needs a row in rareStates.
package record
