package backup

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/balsa-raft/balsa/internal/server/etcddata"
)

// packedFormats are the compression and archive formats that backup jobs commonly use. A db file starts with zeros.
var packedFormats = []struct {
	name, magic string
	offset      int
}{
	{"gzip", "\x1f\x8b", 0}, {"zip", "PK\x03\x04", 0}, {"zstd", "\x28\xb5\x2f\xfd", 0}, {"xz", "\xfd7zXZ\x00", 0},
	{"bzip2", "BZh", 0}, {"tar", "ustar", 257},
}

// checkUnpacked rejects an empty, compressed or archived file, which would otherwise be reported as corrupt.
func checkUnpacked(f io.ReaderAt, size int64) error {
	if size == 0 {
		return errors.New("the file is empty: use another copy")
	}
	head := make([]byte, etcddata.SectorBytes)
	if _, err := f.ReadAt(head, 0); err != nil && err != io.EOF {
		return err
	}
	for _, format := range packedFormats {
		if bytes.HasPrefix(head[format.offset:], []byte(format.magic)) {
			return fmt.Errorf("the file is in %s format: unpack it first", format.name)
		}
	}
	return nil
}
