// Package wal is the write-ahead log (WAL). It stores the logs of many groups in one sequence of segment files, so that
// all groups of a host share one fsync per batch.
//
// Append makes a batch of Saves durable before it returns, and Entries reads them back. Open recovers all durable data,
// and rejects a log in which any of it is corrupt. A Save also carries its group's first index, and Prepare reclaims
// the space before it. Call Prepare and Vouch when the log is idle. The package starts no goroutines, takes no lock on
// its directory, does not decide when to take a snapshot (GroupBytes helps with that), and logs nothing.
//
// # Files
//
// The log consists of segment files with names like wal-0000000000000001, numbered consecutively in hexadecimal. A new
// file is first named wal-*.tmp, and is either preallocated or a recycled segment. It is synced and renamed, and its
// directory is synced, before any frame is appended to it. So a file with a segment's name always has its full size,
// and the disk has space for it.
//
// The first write to a preallocated block makes its sync also wait for the file system's journal. So an occasional
// frame is written together with a MiB of zeros, which the following frames merely overwrite. This is skipped while
// frames are large, where it does not pay off. A slow disk gets fewer zeros at a time, and the first ones from Prepare.
//
// A file is divided into blocks of 4096 bytes:
//
//	block   0         1                 2                 4         5
//	        +---------+-----------------+-----------------+---------+- - - - - - - - - -
//	        | header  | frame 17        | frame 18        | frame 19| zeros, or frames of
//	        |         | (checkpoint)    |                 |         | previous segments
//	        +---------+-----------------+-----------------+---------+- - - - - - - - - -
//
// Integers are little-endian. A header is synced before the segment's first frame is written:
//
//	 0  magic "balsawal"
//	 8  version u32 = 1
//	12  zero u32
//	16  log id u64: Options.ID, so that logs cannot be mixed up
//	24  segment u64: its number, as in its name
//	32  size u64: of the file
//	40  first LSN u64: of the segment's first frame
//	48  synced LSN u64: frames below were durable when the header was written
//	56  previous crc u32: of the frame before the segment's first
//	60  crc32c u32: of bytes 0..59
//
// A frame is one batch, one write and one sync, padded with zeros to a whole block. The LSN numbers frames from 1 over
// all segments.
//
//	 0  magic "bFrm"
//	 4  length u32: of the payload
//	 8  records u32: in the payload; 0 for a frame that only confirms durability
//	12  previous crc u32: the last four bytes of the previous frame's header
//	16  segment u64
//	24  LSN u64
//	32  synced LSN u64: frames below were durable when this one was written
//	40  flags u32 = 0
//	44  crc32c u32: of the log id, bytes 0..43 and the payload
//	48  payload: records as wire.DecodeRecord reads them
//
// An entries record supersedes its group's entries from the record's first index on; nothing is ever truncated or
// rewritten. A frame that does not fit into the current segment goes to the next one. A frame larger than a segment
// gets a segment of its own size.
//
// Unless a segment starts with frame 1, its first frame is a checkpoint: one record per group, with all of the group's
// state before that frame except its entries. A checkpoint changes nothing, and recovery verifies it against the
// preceding segments.
//
// # Crash recovery
//
// A frame is written only after all earlier ones are synced, so a crash can tear only the last frame: any subset of its
// sectors may be on disk. Recovery follows the frames by LSN and previous crc up to the first offset without a valid
// next frame, say frame n, and must distinguish two cases:
//
//   - frame n was never durable: its write was interrupted or never started, and it was never acknowledged. The log
//     ends before it.
//   - frame n was durable and is corrupt, or its write was lost or misdirected. Ending the log before it would forget
//     acknowledged votes, and entries that may be committed (PAR, FAST '18). Open fails with a *CorruptError, and the
//     host rebuilds the log with Salvage.
//
// Frame n was durable if any later write proves it: a valid frame n or higher anywhere after the offset, whose synced
// LSN is above n; a header in the same file whose synced LSN is above n; or a later segment in use, whose header
// continues a frame at or above n. Recovery checks for all three, at every block. So bit rot, lost writes and
// misdirected writes are detected in any frame that was followed by another write.
//
// An invalid header is corrupt if a valid frame of that segment or a later segment follows it, or if it belongs to the
// oldest segment. Otherwise its write was interrupted, and the segment was never in use.
//
// Recovery may start at any segment. The oldest segment's checkpoint, which must be valid, says which entries each
// group has. They count as missing until they are found in that segment or a later one, or are superseded or compacted
// later. If an entry is still missing at the end, a needed segment was lost, and Open fails with a *CorruptError that
// names the entries. So the log need not record which segments were reclaimed.
//
// Corruption of the very last frame, or of everything from some offset to the end of the log, cannot be distinguished
// from an interrupted write. To keep this window small, the next write confirms that a frame is durable: the next
// batch, an empty frame from Vouch (when the log is idle) or Close, or the header that Open writes. The loss of the
// whole last segment is not detected either, unless the one after it was prepared, and neither is an old copy of the
// directory. Options.Summary closes most of these gaps: see summary.go.
//
// # After recovery
//
// Open never appends at the offset where the log ended, because the remains of a torn frame could later be mistaken for
// valid frames. It starts a new segment, whose header gives the LSN at which the log continues. From then on, frames
// with that LSN or higher in earlier segments are dead.
//
// The last frame may be valid in the page cache but not on disk: the process was killed before its sync, or the sync
// failed and the kernel dropped the page. Everything that Open returns counts as durable, so the new segment has a copy
// of that frame after its checkpoint, and the original is dead. The header of a segment without frames is equally
// uncertain, so a segment whose only live frame is its checkpoint is replaced by the new one. All this is written under
// a temporary name and synced before the rename, so a crash during Open leaves the log as it was.
//
// # Reclaiming space
//
// Prepare reclaims the oldest segment once the index refers to no record in it: all its entries were superseded,
// compacted, discarded by a snapshot, or moved. The record that made them obsolete was durable before the index was
// updated. The segment's other state (terms, votes and first indexes) is in the next segment's checkpoint. A segment
// joins the log only when its first frame is durable, and only then can its predecessor be reclaimed, so no entry or
// group is lost with it. Segments are removed in order, each durably before the next, so a crash leaves no gap. A
// segment is kept while it is being read.
//
// If there are too few spares, a full-size segment is recycled: overwriting it needs no zero-filling and no new blocks.
// Its name is removed durably, then its header is cleared durably, and then it gets its new name. Its old frames are
// still intact, and may directly follow the new ones. They are never mistaken for new frames: a frame's checksum covers
// its segment number, and a file never gets the same number twice, because numbers only increase. Their LSN and
// previous crc would not match either. Nor can they hide corruption, because recovery considers only frames with the
// segment's current number.
//
// The entries of a mostly idle group pin the oldest segment, and therefore all later ones. If few of the oldest
// segments' bytes are live, Prepare moves those entries by appending them again; move.go has the rule and the resulting
// bound. A moved record holds the live entries of one record, supersedes nothing, and is written while no other append
// runs, so the log's content is the same whether or not it reaches the disk. Recovery uses it in place of the original
// entries, wherever those were. With Options.BytesMax, entries are also moved whenever the files exceed that budget:
// see budget.go.
//
// # Groups
//
// The log does not know which groups its host is a member of. It keeps all data of a group that gets no appends, and
// moves its entries like those of any idle group. Only Remove drops a group, by writing a removal record. Later
// checkpoints omit the group, so it takes no space once the earlier segments are reclaimed.
//
// # Failures
//
// After a failed write, sync or read of a segment, every call fails: a retry could report success for pages that the
// kernel has dropped. Only Open can determine what is on disk. Failing to prepare a segment because the disk is full
// does not stop the log. Open may or may not recover a batch that returned an error, but never only part of it.
//
// A bad sector, which fails every read, is corruption instead: see package badsector.
//
// # Reading entries
//
// For each group, the in-memory index holds its terms and one span per entries record. A span has the record's location
// and checksum, so the record can be read without the rest of its frame. A record holds at most about 64 KiB of data,
// unless a single entry is larger.
package wal
