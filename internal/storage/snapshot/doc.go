// Package snapshot stores the snapshots of a host's groups as checksummed files in one directory. It writes and reads
// them, streams them to other members, receives them in chunks, and removes old ones (thesis ch. 5).
//
//	w, err := store.Create(meta)     // on the member that takes the snapshot
//	defer w.Abort()
//	err = machine.WriteTo(w)
//	err = w.Commit()
//
//	st, err := store.Stream(meta)    // on the member that sends it
//	defer st.Close()
//	n, err := st.ReadAt(b, offset)
//
//	r, err := store.Receive(meta, size)      // on the member that receives it, starting at r.Offset()
//	err = r.Write(offset, data)
//	err = r.Commit()
//
// A snapshot's content and Configuration are opaque to this package. It knows nothing about logs: the caller decides
// which snapshot to take, install or discard. It starts no goroutines, reads no clock, does no rate limiting, takes no
// lock on its directory, and logs nothing. A snapshot of any size needs memory for only one block.
//
// # Files
//
// A snapshot is one file, snap-GROUP-INDEX-TERM, with each number as 16 hexadecimal digits. The suffix .tmp marks a
// Writer's unfinished file, and .part a Receiver's. An empty file with .unread is the mark of Store.MarkUnread.
// Files with other names are ignored.
//
//	+--------+---------+---------+-----+----------------+---------+
//	| header | block 1 | block 2 | ... | block n, short | trailer |
//	+--------+---------+---------+-----+----------------+---------+
//
// Integers are little-endian. The header:
//
//	 0  magic "balsasnp"
//	 8  version u32 = 1; 2 for Meta.Small; 3 for Meta.Compressed, whose content is a gzip stream
//	12  length u32: header size, 52 + configuration size; at most 32820. Bytes 0..15 keep this layout in every version
//	16  cluster id u64: Options.ClusterID
//	24  group u64
//	32  index u64: last included index
//	40  term u64: last included term
//	48  configuration: at most 32 KiB
//	    crc32c u32: of all preceding bytes; ends the header in every version
//
// A block holds 65536 bytes of content. The last one may hold fewer, but is never empty, so a snapshot without content
// has no blocks:
//
//	0  length u32: of the content
//	4  crc32c u32: of the length and the content, chained to the crc32c of the previous block or the header
//	8  content
//
// The trailer:
//
//	 0  zero u32: in place of a block's length
//	 4  magic "bEnd"
//	 8  content u64: bytes of content in all blocks
//	16  crc32 u32: of all bytes of the file before this field. It uses a different polynomial (IEEE),
//	    so that it detects errors that crc32c misses, and vice versa
//	20  crc32c u32: of bytes 0..19, chained to the header's crc32c
//
// Every byte is checksummed, and the block checksums form a chain that starts at the header with its group and index.
// So a block that is missing, swapped, repeated or from another snapshot is detected just like a flipped bit. A
// truncated file has no trailer, and the trailer determines the file size, so truncation is detected without reading
// the blocks. Nothing in the file depends on the member that wrote it: equal content gives equal bytes, so one member
// can resume a transfer that another one started.
//
// # Crash safety
//
// A file is renamed to its final name only after it is written, synced and closed, and Commit syncs the directory
// before it returns. So after a crash the name refers to a complete file or does not exist; older snapshots are never
// touched. A rename may not be durable if the process died before it synced the directory, so Open syncs the directory
// before it reports any snapshot. A corrupt snapshot is replaced by the same rename.
//
// Open removes .tmp files, because rewriting them is cheaper than tracking their progress. It keeps .part files, whose
// bytes came over the network. The length of their valid prefix is not recorded, but follows from the checksums.
// However, verification reads the page cache, which also holds data that a failed sync dropped and no later sync will
// write. So a Receiver syncs at each multiple of 8 MiB before it writes beyond it, and a process that finds a .part
// file trusts it up to the last such offset below its size and discards the rest. After a failed write or sync the file
// is removed, and none of it is reused.
//
// # Corruption
//
// Open checks each snapshot's header, trailer and size, but not its blocks, which would mean reading everything. Read
// and Verify check the whole file. A corrupt snapshot stays on disk and is marked as corrupt: Latest reports it along
// with the newest valid one, and the caller decides what to do. If the log starts after the corrupt snapshot, the state
// cannot be rebuilt from an older snapshot and the log. The usual remedy is to receive a snapshot from another member.
// If it is the same snapshot, it replaces the corrupt file.
//
// The newest valid snapshot of a group is never removed, nor any that is newer, corrupt or not.
package snapshot
