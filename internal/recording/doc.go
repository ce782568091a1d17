// Package recording records the inputs and outputs of a running member's Raft core, and replays them deterministically.
// The public package of the same name has what applications need. docs/internals/formats.md describes the file format,
// which names this package's types: renaming the package or a recorded type makes older recordings unreadable.
//
//	Core    is a raft.Raft that records each input on its tapes. A host uses it instead of a plain one.
//	Tape    buffers the records on their way from the core's goroutine to a writer. It never blocks the core.
//	Keep    writes the newest records to a file of bounded size.
//	Replay  feeds them to a new core, and compares its outputs with the recorded ones.
//
// A recording is a sequence of parts. Each part starts with an image of the core's whole state, followed by steps: an
// input, the random numbers that the core drew for it, and the outcome. So a recording can start at any moment, old
// parts can be dropped, and a tape that overflowed resumes with a new part.
//
// The core uses only the size of a command, never its content, so a replay passes it zeros. The first bytes of each
// command are stored with the steps, for display, unless Options.NoValues is set.
//
// Images are made by reflection, and include the core's unexported fields. So package raft does not know about
// recordings, and a new field cannot be missed. TestLayout and TestEveryInputIsRecorded fail when the core gains a
// field, a message or a method, and say what to do.
//
// Only the core is recorded: not the state machine, the disk, or the other members.
package recording
