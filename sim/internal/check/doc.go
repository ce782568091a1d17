// Package check knows of all members together what no member can know, and checks the properties that bind several
// of them.
//
// A run has one Checker. The hooks of package cluster report events to it (whole/wiring.go), and other packages ask it
// what is true of the whole cluster: what is committed, which servers are members, what a read must reflect. It draws
// nothing at random and schedules no event, so another check leaves the run of each seed as it is.
//
// Start with checker.go, which says how a property is checked and where a new one goes.
package check
