package etcddata

import (
	"crypto/sha256"
	"fmt"
)

// SectorBytes divides the size of a db file. A saved snapshot is a db file followed by its SHA-256.
const SectorBytes = 512

// HasChecksum reports whether a file of this size ends with a checksum. For example, 20,480 bytes are a bare db file,
// and 20,512 bytes are the same file with its checksum.
func HasChecksum(size int64) bool { return size%SectorBytes == sha256.Size }

// ChecksumError rejects a snapshot whose checksum does not match its db. Use another copy.
type ChecksumError struct {
	Stored, Computed []byte
	DBBytes          int64 // the size of the file without the checksum
}

func (e *ChecksumError) Error() string {
	return fmt.Sprintf("sha256 mismatch (stored %x, computed %x): it is corrupt; use another copy",
		e.Stored, e.Computed)
}
