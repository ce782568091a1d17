package disk

import "github.com/cockroachdb/pebble/v2/sstable"

// Decompression is a fifth of the CPU time of a list. So values are written uncompressed while they take little of the
// memory and of the disk. Each block says how it is stored, so every release reads both kinds.
const (
	// rawCacheMultiple bounds such values relative to the block cache, which a server derives from its memory.
	rawCacheMultiple = 2
	rawDiskShare     = 64 // of the free space
	rawBytesMax      = 512 << 20
)

// rawValues keeps the name of Snappy, which Pebble writes to its OPTIONS file and must know when it reads that.
var rawValues = func() *sstable.CompressionProfile {
	p := *sstable.SnappyCompression
	p.ValueBlocks = sstable.NoCompression.ValueBlocks
	return &p
}()

// rawValueBytes returns the size of all values up to which new ones stay uncompressed.
func (o *Options) rawValueBytes() int64 {
	usage, _ := o.diskUsage()
	return min(rawCacheMultiple*o.CacheBytes, int64(usage.AvailBytes/rawDiskShare), rawBytesMax)
}

// compression is called by Pebble for each new file.
func (s *store) compression() *sstable.CompressionProfile {
	if s.hasFewValues.Load() && !s.lowSpace.Load() {
		return rawValues
	}
	return sstable.SnappyCompression
}
