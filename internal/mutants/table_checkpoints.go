package main

// ofCheckpoints are the rules of transferring a store's files.
var ofCheckpoints = []mutant{
	{"checkpoint-goes-before-the-log-is-reset", "host/snapshot_checkpoint.go",
		`if !resumed || !holds(logState(s.host.log.Group(g.id)), m) {`, `if !resumed {`,
		"after a crash the member takes its log for lost, and does not start"},
	{"checkpoint-is-not-restored-at-a-start", "host/snapshot_checkpoint.go",
		`if err != nil || g.place.canResume(had, m) == nil {`, `if _ = had; true {`,
		"a crash loses a state that the member has acknowledged"},
	{"checkpoint-is-sent-at-level-1", "host/snapshot_checkpoint.go",
		`case !alone:`, `case !alone && false:`,
		"the receiver can no longer be rolled back to 0.1.0"},
	{"checkpoint-is-sent-to-anybody", "host/snapshot_checkpoint_sender.go",
		`true, format == g.files.CheckpointFormat()`, `true, true`,
		"a member of an older release never catches up"},
	{"checkpoint-file-is-not-synced", "internal/checkpoint/receiver.go",
		`if err := r.part.Sync(); err != nil {`, `if err := error(nil); err != nil {`,
		"a power failure leaves a snapshot whose files are empty"},
	{"checkpoint-names-are-not-synced", "internal/checkpoint/receiver.go",
		`return r.dir.FS.SyncDir(r.dir.Path)`, `return nil`,
		"a power failure leaves a snapshot without its files"},
	{"checkpoint-file-is-not-verified", "internal/checkpoint/receiver.go",
		`if err := verify(); err != nil {`, `if err := verify(); false {`,
		"corruption spreads to the receiver"},
	{"checkpoint-lacks-the-backlog", "server/open.go",
		`if _, _, err := f.of.Applied(); err != nil {`, `if err := error(nil); err != nil {`,
		"the receiver gets files that lack the latest commands, and cannot start"},
}
