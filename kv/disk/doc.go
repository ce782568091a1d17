// Package disk stores the state of a kv.Store on disk, in Pebble. It implements kv.Disk. This is an advanced package:
// use it only to work with a kv.Store directly.
//
// It holds each version of each key, which key changed in which revision, and what else is part of the state, as how
// far the log has been executed. All of that changes in one kv.DiskBatch at a time. So a crash leaves whole batches,
// from the first on, and the place in the log that belongs to the last of them. Pebble's own log is off: the replicated
// log is executed again from that place on. While nobody reads, Pebble gets many batches at once: see backlog.go.
//
// # Keys
//
//	note     'a' | name | 0                        ->  value
//	block    'c' | first key | 0                   ->  how many keys are there, up to the next block
//	version  'k' | key | 0 | suffix                ->  value
//	lease    'l' | lease 8 | key | 0               ->  nothing
//	event    'r' | revision 8 | sub-revision 4 | 0 ->  flags | the version before | key
//	state    's' | 0                               ->  kv.DiskState
//	trim     't' | 0                               ->  how far Trim is
//
//	suffix   ^revision 8 | ^sub-revision 4 | numbers | n
//
// Numbers of a fixed length are big-endian, and ^ turns all bits, so that the newest version of a key comes first. n is
// the length of the suffix. It takes no part in the order, nor do the numbers: what is known of a version but its
// value. So a search for the bare key finds its newest version, one for the key with a revision finds what a read there
// sees, and neither reads the value. docs/internals/formats.md has the details.
//
// Each version has its event, and both are removed together. An event names the version that it has made superfluous,
// so Trim looks for none.
//
// # Crashes
//
// A command that changes very much comes in several batches, each with the state from before it. Undo removes those
// that a crash has left: see undo.go.
//
// The folder has a store, and beside it perhaps its successor, each in a folder of its own, and a file that names the
// one in use: see folder.go. Open verifies the store and changes no file until the first write: see verify.go.
package disk
