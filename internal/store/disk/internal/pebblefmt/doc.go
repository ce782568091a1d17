// Package pebblefmt has all that package disk knows about Pebble beyond its documented API: the formats of its files,
// its private fields, and the order of its steps.
//
// An application that embeds the server may link any later Pebble than the one in go.mod. Two rules keep that safe:
//
//   - A feature runs only if the linked Pebble has passed [SelfTest] for it. That writes a small database in memory,
//     once per process, and checks that this package reads from its files what Pebble wrote.
//   - Only a checksum, or Pebble's own reader, can show that a file is corrupt. Content that is intact and unknown is
//     [ErrUnsupported], and so is a file of which a part could not be checked. This covers what the small database
//     lacks, and files from another binary.
//
// # Assumptions
//
// Each has two tests, here or in package disk: one against the real Pebble, and one that plays a Pebble that breaks it.
// An ErrUnsupported names its assumption. The suite "newest" runs the tests against Pebble's latest release.
//
//   - open: Pebble accepts a store's options. It reopens a database without a lock file, and with its WAL and OPTIONS
//     files empty. Needed by: the store. If broken: no store opens, and no file changes. Tests: TestPebbleOpen,
//     TestBrokenOpen.
//   - file names: the files are named as names.go says, and the format stays the pinned one. Needed by: the store,
//     which stages, verifies and sends files by their names. If broken: no store opens. Tests: TestPebbleFileNames,
//     TestBrokenFileNames.
//   - live files: DebugCurrentVersion has all tables and blob files in use, with their sizes. Needed by: the start and
//     the scrubber. If broken: no store opens. Tests: TestPebbleLiveFiles, TestBrokenLiveFiles.
//   - MANIFEST chunks: records are framed as manifest.go says. Needed by: the start, the scrubber and checkpoints, to
//     tell a torn write from corruption; deterministic runs. If broken: no store opens. Tests: TestManifestScan,
//     TestBrokenManifestChunks.
//   - MANIFEST fsyncs: Pebble fsyncs each record before it writes the next. Before a marker names a new MANIFEST, that
//     has two fsynced records: the set of files, and the next change. Needed by: the start, which takes any other
//     MANIFEST for corrupt. If broken: no store opens. Tests: TestPebbleManifestFsyncs, TestBrokenManifestFsyncs.
//   - MANIFEST records: records have only the tags and fields of catalog.go. Needed by: the offline check and salvage.
//     If broken: both fail. If the linked Pebble cannot read such a record either, the start fails, and does not
//     replace the store. Tests: TestPebbleManifestRecords, TestBrokenManifestRecords, TestUnknownManifestRecord.
//   - blocks: blocks have the trailer of block.go, and those that the index lists fill a file up to its footer. Needed
//     by: all verification. If broken: no store opens. If only some files have unknown blocks, no scrub completes, a
//     checkpoint with one is rejected, and the offline check fails. Tests: TestPebbleBlocks, TestBrokenBlocks,
//     TestUnknownBlobIndex.
//   - blob index: a blob file's index has the columns of layout.go. Needed by: all verification, and salvage. If
//     broken: as for blocks, and no further blob file is rewritten. Tests: TestPebbleBlobIndex, TestBrokenBlobIndex,
//     TestUnknownBlobIndex.
//   - rows: data blocks and blocks of values have the columns of rows.go, and a row is a write or a deletion. Needed
//     by: salvage. If broken: it fails, and so does the offline check if the self-test shows it. Tests: TestPebbleRows,
//     TestBrokenRows.
//   - reads: Pebble reads the footer, or exactly one block with its trailer. Needed by: [CheckedFile]. If broken: only
//     Pebble verifies the reads of that file. Tests: TestPebbleReads, TestBrokenReads.
//   - private fields: blob.ValueFetcher has the fields of fetcher.go, and they lead to an iterator's values. Needed by:
//     reads past the block cache, in parallel, and in file order. If broken: values are read one by one, through the
//     cache. Tests: TestPebblePrivateFields, TestBrokenPrivateFields.
//   - checkpoint: DB.Checkpoint hard-links each table and blob file, and writes only a MANIFEST, markers and disposable
//     files. Needed by: [Pins]. If broken: members send full snapshots. Tests: TestPebbleCheckpoint,
//     TestBrokenCheckpoint.
//   - missing files: a database opens read-only without some files if they are listed. A read of one then returns the
//     file system's error, and does not panic. Needed by: the rebuild from corrupt stores. If broken: it fails, and
//     leaves them as they are. Tests: TestPebbleMissingFiles, TestBrokenMissingFiles.
//   - last listing: after it has written its options, pebble.Open lists the directory, and must not fail there. Needed
//     by: a start with I/O errors. If broken: a listing with another purpose gets the files of the previous one, which
//     include all tables. Tests: TestPebbleLastListing, TestBrokenLastListing.
//   - rewrite order: Pebble rewrites one blob file at a time. It announces that, and creates the output with
//     [RewriteCategory], before it reads the input. Needed by: the verification of that input, without which a failed
//     read would panic. If broken: no further rewrite starts. Tests: TestEachBackgroundReadFails,
//     TestBrokenRewriteOrder.
//   - error text: an error about a table has "backing file" and its number. Needed by: the name of the file in an
//     error of the start. If broken: the error names the directory. Tests: TestPebbleErrorText, TestBrokenErrorText.
//   - costs: flushes and compactions create files with [FlushCategory] and [CompactionCategory], [NodeBytes] and
//     [FileBytes] are right, and a compaction waits only for another one or for a flush. Needed by: throttling, bulk
//     deletes, reclaiming space, and an idle process. If broken: background work runs at other times, with the same
//     result. Tests: TestPebblePauses, TestBulkPassesTheMemtable, TestGarbageEndsPausesAfterRestart,
//     TestSchedulerStartsCompactionsOnEvents, TestBrokenCosts.
package pebblefmt
