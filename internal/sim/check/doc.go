// Package check keeps a global view of the cluster, which no member has, and checks the properties that span several
// members.
//
// A run has one Checker. The hooks of package cluster report events to it (whole/wiring.go), and other packages query
// it: what is committed, which servers are members, what a read must reflect. It draws no random numbers and schedules
// no events, so adding a check does not change any seed's run.
//
// Start with checker.go, which explains how a property is checked and where to add one.
package check
