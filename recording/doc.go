// Package recording records the inputs and outputs of a running member's Raft core, and replays them deterministically.
// See docs/internals/recording.md for usage, and docs/internals/formats.md for the file format. This package is stable.
//
//	Core    is a raft.Raft that notes each input on its tapes. A host drives it in place of the bare one.
//	Tape    carries the notes from the core's goroutine to a writer, and never makes the core wait.
//	Keep    puts the newest of them into a file of a bounded size.
//	Replay  gives them to a new core, and compares its decisions with those that were noted.
//
// A recording is a row of parts. Each part begins with an image of the core's whole state, and goes on with steps: an
// input, the random numbers that the core drew for it, and the outcome. So a recording can begin at any moment, old
// parts can be dropped, and a tape that was full goes on with a new part.
//
// The core looks at the size of a command and never into it. So a replay gives it zeros. The first bytes of commands
// are kept beside the steps, for people, unless Options.NoValues is set.
//
// Images are made by reflection, of the core's unexported fields, too. So package raft knows nothing of recordings,
// and a new field cannot be left out. TestLayout and TestEveryInputIsRecorded fail when the core gets a field, a
// message or a method, and say what to do.
//
// Only the core is recorded: not the state machine, the disk, or the other members.
package recording
