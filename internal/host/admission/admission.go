// Package admission has the rule by which a member rejects a peer that has lost its data directory. Package host
// applies it to connections, and the tests of package raft to messages.
package admission

// Rejects reports whether a member must ignore a peer that presents an incarnation. recorded is the one under which the
// member knows the peer, or zero. takesPart says whether the member may vote and count votes: one that does not is
// catching up, so its record may be outdated.
func Rejects(recorded, presented uint64, takesPart bool) bool {
	//mutant:true 1 catching-up-member-rejects-its-leader
	//mutant:true 2 late-member-rejected
	return takesPart && recorded != 0 && recorded != presented
}
