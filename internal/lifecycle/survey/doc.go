// Package survey finds a member's place among its peers. Take asks each of them for its description, and Judge
// compares those with what the member knows of itself. The verdict is the column "Peers" of the table in
// docs/internals/startup.md, which startup.Decide implements.
//
// Judge does no I/O, and has one question for each state of the data directory:
//
//	empty, and an initial member    Does the cluster exist already?           bootstrap.go
//	empty, and joining              Which member is this server?              judge.go
//	usable                          Does another cluster have the same list?  rival.go
//	any other                       Is there a cluster to repair it from?     unusable.go
//
// A server judges before its member runs. The library's member runs at once, and is held until the verdict allows a
// bootstrap (ADR 49). Both go on asking the third question while they run.
package survey
