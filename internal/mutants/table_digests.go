package main

// ofDigests break the detection of divergence.
var ofDigests = []mutant{
	{"digest-spans-a-snapshot", "host/applier.go",
		`g.digests.reset()`, `_ = g`,
		"a member that installs a snapshot stops as diverged"},
	{"digest-ignores-the-version", "host/digest_history.go",
		`if h.version != o.version {`, `if false {`,
		"the first member to be upgraded stops as diverged"},
	{"digest-compares-different-logs", "host/digest_history.go",
		`case !first && a[0].term != b[0].term:`, `case false:`,
		"the only member that has a lost write is to be replaced"},
	{"digest-takes-half-for-a-majority", "host/digest.go",
		`&& margin > 0 &&`, `&& margin >= 0 &&`,
		"two members of four stop the other two"},
	{"digest-without-a-marker", "host/digest_marker.go",
		`y.mark() // before`, `// before`,
		"a member that has diverged starts again"},
}
