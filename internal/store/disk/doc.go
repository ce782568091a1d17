// Package disk implements kv.Disk: it stores the state of a kv.Store in Pebble.
//
// It holds every version of every key, an index of the keys changed in each revision, and the rest of the state, such
// as the applied index. All of that changes one kv.DiskBatch at a time. So a crash leaves a prefix of whole batches,
// with the applied index of the last of them. Pebble's own WAL is disabled: the replicated log is replayed from that
// index.
//
// # Keys
//
//	note     'a' | name | 0                        ->  value
//	block    'c' | first key | 0                   ->  number of keys, up to the next block
//	version  'k' | key | 0 | suffix                ->  value
//	lease    'l' | lease 8 | key | 0               ->  nothing
//	event    'r' | revision 8 | sub-revision 4 | 0 ->  flags | the version before | key
//	state    's' | 0                               ->  kv.DiskState
//	trim     't' | 0                               ->  Trim's progress
//
//	suffix   ^revision 8 | ^sub-revision 4 | numbers | n
//
// Fixed-length numbers are big-endian, and ^ inverts all bits, so that a key's newest version sorts first. n is the
// length of the suffix. It does not affect the order, and neither do the numbers, which are a version's metadata. So a
// seek to the bare key finds its newest version, a seek to the key with a revision finds what a read at that revision
// sees, and neither reads the value. docs/internals/formats.md has the details.
//
// Each version has an event, and both are removed together. An event names the version that it supersedes, so Trim need
// not search for it.
//
// # Terms
//
// A version is what one put or delete wrote, and a tombstone is the version of a delete. Both stay until Trim removes
// them, after an MVCC compaction. In this package, "compaction" alone means Pebble's merging of its files. That drops
// Pebble's own tombstones, which it writes for each record that Trim deletes.
//
// Pebble buffers writes in memtables, and a flush writes them to a table in level 0, or L0. Long values go to blob
// files. Its MANIFEST lists the files in use. Package pebblefmt has all that depends on their formats.
//
// # Where the models are
//
//	one database and its revisions     store           disk.go
//	the directory, and its stores      dataDir         datadir.go
//	the file systems below Pebble      store.pebbleFS  files.go
//	counts and lists of keys           counts, block   counts.go, livekeys.go, segment.go
//	backpressure; background pauses    pace; throttle  pace.go; throttle.go
//	removal of compacted versions      trimState       trim.go, deletequeue.go, reclaim.go
//	rollback of a partial command      Undo            undo.go
//	files that are sent to a member    pinnedFiles     checkpoint.go
//	the search for corruption          scrubProgress   scrub.go
//	repair; from corrupt peers         repair          repair.go; rebuild.go
//	offline recovery of keys           salvager        salvage.go
//
// # Crashes
//
// A very large command is written in several batches, each with the state from before the command. Undo rolls back
// those that a crash has left: see undo.go.
//
// The directory holds a store and possibly its successor, each in its own subdirectory, and a file that names the one
// in use: see datadir.go. Open verifies the store, and changes no file until the first write: see verify.go.
//
// # Corruption
//
// Errors about corrupt files wrap balsa.ErrCorrupt. Every read is verified (blockcheck.go), and a scrubber reads the
// rest (scrub.go). A corrupt store is replaced (repair.go), or rebuilt from other corrupt ones (rebuild.go).
// blobrewrite.go keeps read errors from the part of Pebble that would panic on them.
package disk
