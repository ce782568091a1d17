package main

// ofDisk are what can go wrong between a Sync of the store and its files.
var ofDisk = []mutant{
	{"store-file-is-not-synced", "kv/disk/guard.go",
		`f.g.do(func() error { return f.File.Sync() })`, `f.g.do(func() error { return nil })`,
		"a power cut loses writes after the log was compacted"},
	{"successor-is-not-synced", "kv/disk/disk.go",
		`	if err := s.Sync(); err != nil {
		return err
	}
	if err := s.takeOver`, `	if err := s.takeOver`,
		"a power cut after a restore leaves an empty store"},
	{"checkpoint-pins-nothing", "kv/disk/checkpoint_pins.go",
		`if p.deferRemoval(name) {`, `if p.deferRemoval(name) && false {`,
		"each Pebble compaction ends the transfer"},
	{"checkpoint-is-not-flushed", "kv/disk/checkpoint.go",
		`if err := s.Sync(); err != nil {`, `if err := s.startWriting(); err != nil {`,
		"the files lack the last commands"},
}
