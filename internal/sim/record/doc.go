// Package record defines the output of a simulation: violations, counters, coverage, a machine-readable trace and a
// human-readable story.
//
// Users of the simulator refer to the types of the trace through the aliases in package sim.
//
// Start reading at Recorder, which records the events of a run. It never draws a random number, and does not affect the
// run, except that a failure halts it. So a run is the same whether or not its story is printed.
//
// A failure is a Violation: it names one of Properties, and has a Subject. The trail selects the few events that
// concern the subject, and the summary shows the failure and its trail on one screen.
//
// # To add a property
//
// Call Fail with its name where it is checked, and add a row to Properties: a test finds names without one. Pass the
// failure's subject as values of raft.NodeID, raft.Index and raft.Term, not as plain numbers: the trail is selected by
// these types (SubjectOf).
//
// # To add a situation that runs must reach
//
// Add a State and its name in coverage.go, and call Reach where it occurs. If it occurs fewer than ten times in 800
// seeds, it also needs a row in rareStates.
package record
