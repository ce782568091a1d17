package main

// ofArchive break continuous backup. The simulator sees these with the workload "archive".
var ofArchive = []mutant{
	{"archive-without-read-back", "internal/archive/store.go",
		`if !bytes.Equal(stored, data) {`, `if !bytes.Equal(stored, stored) {`,
		"a corrupt upload counts as a backup"},
	{"archive-without-checksums", "internal/archive/store.go",
		`case !strings.HasSuffix(name, checksum(data)):`, `case false:`,
		"a corrupt object is restored"},
	{"archive-holds-no-log", "host/archive.go",
		`return min(i, max(g.timeline.Archived(), 1)-1)`, `return i`,
		"a short outage of the store leaves a gap"},
	{"archive-ignores-a-gap", "internal/archive/uploader.go",
		`>= max(c.gapEnd, 1)`, `>= 1`,
		"nothing after a gap is restorable, and the status hides that"},
	{"archive-prunes-within-retention", "internal/archive/uploader_full.go",
		`Sub(fulls[1].Last.Time)`, `Sub(fulls[0].Last.Time)`,
		"the start of the retention window is lost"},
	{"archive-continues-a-reverted-log", "internal/archive/uploader_log.go",
		` || c.gapEnd > c.shipped.Index {`, ` {`,
		"a restore mixes the entries of two logs"},
}
