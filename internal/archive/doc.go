// Package archive keeps full backups and the committed log of a Raft group in an object store, and restores the state
// at any archived index. docs/internals/formats.md has the format, and ADR 30 the reasons.
//
// # The model
//
// A history is the backups of one continuous Raft log, under a random ID. It has full backups, which are a manifest and
// its parts, and segments, which are consecutive log entries:
//
//	index      100            250       400            520        700
//	full        F                        F                         F
//	segments    └─ 101..250 ──┴─ 251..400┴─ 401..520 ──┘    gap    └─ 701.. ─►
//
// A restore takes the last full backup before its target, and applies segments from there. So every index from 100 to
// 520 is restorable here, and every index from 700 on. Each of those is a Range. A gap arises if the members have
// compacted entries that were not archived yet, and the next full backup ends it.
//
// An archive can have several histories. A cluster that is restored, recovered or reverted has other entries at indexes
// that its predecessor has used, so it starts a new one. One history is the current one, which a restore takes by
// default. Ownership records say which, and who writes each: see record.go and owner.go.
//
// # Invariants
//
//   - Only committed entries are archived, and no object ever changes. So two uploaders of one cluster can overlap
//     without a lock.
//   - A leader appends to a history only with evidence that its log has that history's last entry (descent.go).
//   - A full backup exists once its manifest does. That is written after its parts, and deleted before them.
//   - A member keeps the log that is not archived, up to Timeline.LogBytesMax, because it may be the next leader.
//   - A leader prunes only its own history, and only after an audit has found the newest state restorable.
//   - If several histories may have the newest data, a restore fails with ErrAmbiguous, and an operator chooses.
//
// An object is corrupt if it is missing or fails its checksum, and unreadable if it may return, as from cold storage.
// It is lost in either case: see errors.go. Any other error is an outage, which decides nothing.
//
// # The code
//
// The applier records in a Timeline when it applied what. On the leader an Uploader copies applied entries from the WAL
// to the store. On other members it follows the archive's progress, so that they keep the entries that a next leader
// must upload. Archive.Replay reads it all back.
//
// The parts of an Uploader each own their state, and their files are named after them: shipper, owner, locator,
// follower, auditor, full and trial. All requests go through the Store of package objstore. Their schedules count
// rounds. A round is one Options.LogInterval.
//
// The decisions are pure functions, which the tests call with all combinations: whether a log continues a history
// (descent.go), who may write or replace one (ownership.go), which one a restore takes (choose.go), what is pruned
// (prune.go), and what is lost (loss.go).
//
// The simulator runs this package, except for the goroutines and timers in run.go. Everything else blocks only in a
// Source, or in the Store and the Scheduler of package objstore.
package archive
