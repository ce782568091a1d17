package main

// ofReverts break the detection of reverted data directories.
var ofReverts = []mutant{
	{"revert-by-position-alone", "host/revert.go",
		`return start.ID != s.Start`, `return false`,
		"a reverted member passes once its WAL has grown again"},
	{"revert-ignores-the-position", "host/revert.go",
		`if s.Position > position {`, `if false {`,
		"a VM that is reverted with its memory passes"},
	{"revert-without-a-marker", "host/revert.go",
		`y.mark() // first`, `// first`,
		"a reverted member starts again"},
	{"revert-passes-the-handshake", "transport/stamp.go",
		`return errReverted //`, `return nil //`,
		"the vote of a reverted member counts"},
	{"revert-blames-an-earlier-leader", "host/revert_lostwrite.go",
		`!ok || request.Term < k.KnownIn`, `!ok`,
		"a delayed message stops a healthy member"},
}
