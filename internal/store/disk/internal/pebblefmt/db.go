package pebblefmt

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// LiveFiles returns the sizes of the tables and blob files in use, by name. It reads none of them.
func LiveFiles(db *pebble.DB) (map[string]int64, error) {
	for {
		// Pebble frees a version that nothing refers to. An iterator refers to the current one.
		version := db.DebugCurrentVersion()
		it, err := db.NewIter(nil)
		if err != nil {
			return nil, err
		}
		if version != db.DebugCurrentVersion() {
			it.Close()
			continue
		}
		live := map[string]int64{}
		for blob := range version.BlobFiles.All() {
			live[blob.Physical.FileNum.String()+BlobSuffix] = int64(blob.Physical.Size)
		}
		for i := range version.Levels {
			for table := range version.Levels[i].All() {
				live[table.TableBacking.DiskFileNum.String()+TableSuffix] = int64(table.TableBacking.Size)
			}
		}
		return live, it.Close()
	}
}

// FileBytes returns the size of a database's files. Pebble's DiskSpaceUsage alone omits the blob files that existed
// when the database was opened, because their counter Local.LiveSize starts at zero.
func FileBytes(m *pebble.Metrics) int64 {
	return int64(m.DiskSpaceUsage() - m.BlobFiles.Local.LiveSize + m.BlobFiles.LiveSize)
}

// AwaitDeletions waits until Pebble has removed the files that are obsolete.
func AwaitDeletions(db *pebble.DB) { db.TestOnlyWaitForCleaning() }

// The categories with which Pebble creates the output of a flush, a compaction, and the rewrite of a blob file.
const (
	FlushCategory      vfs.DiskWriteCategory = "pebble-memtable-flush"
	CompactionCategory vfs.DiskWriteCategory = "pebble-compaction"
	RewriteCategory    vfs.DiskWriteCategory = "pebble-blob-file-rewrite"
)

// NodeBytes is the minimum overhead that Pebble reserves in a memtable for an entry. A batch that would reserve half a
// memtable bypasses it.
const NodeBytes = 190
