// Package uvarint decodes untrusted bytes that are a sequence of unsigned varints.
package uvarint

import (
	"encoding/binary"
	"fmt"
)

// Reader consumes fields from Rest. It keeps the first error, after which every field is zero.
type Reader struct {
	Rest []byte
	Err  error
}

// Fail sets Err, unless there is an error already.
func (d *Reader) Fail(format string, args ...any) {
	if d.Err == nil {
		d.Err = fmt.Errorf(format, args...)
	}
}

// Number reads a varint that is in its shortest form and does not exceed limit.
func (d *Reader) Number(limit uint64) uint64 {
	if d.Err != nil {
		return 0
	}
	v, n := binary.Uvarint(d.Rest)
	if n <= 0 || n > 1 && d.Rest[n-1] == 0 || v > limit {
		d.Fail("expected a varint of at most %d, %d bytes before the end", limit, len(d.Rest))
		return 0
	}
	d.Rest = d.Rest[n:]
	return v
}

// Count reads the length of a list whose items take at least itemBytesMin bytes each. It rejects a length that Rest
// cannot hold, so a corrupt one allocates nothing.
func (d *Reader) Count(itemBytesMin int) int {
	n := d.Number(1<<64 - 1)
	if n > uint64(len(d.Rest)/itemBytesMin) {
		d.Fail("%d items in %d bytes", n, len(d.Rest))
		return 0
	}
	return int(n)
}
