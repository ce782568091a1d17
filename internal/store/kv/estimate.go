package kv

import (
	"bufio"
	"io"
)

// These count the versions that a snapshot and its log will put into a store, without building one.

// SnapshotVersions reads a snapshot to its end, and returns how many versions it has.
func SnapshotVersions(r io.Reader) (versions int64, _ error) {
	b := blockReader{r: bufio.NewReaderSize(r, keysBlockBytes)}
	err := b.start()
	for err == nil && b.kind != blockEnd {
		err = b.next()
	}
	if err != nil {
		return 0, err
	}
	err = b.decode(func(d *decoder) {
		d.uvarint() // the keys
		versions = int64(d.uvarint())
	})
	return versions, err
}

// PutsMax returns the most puts that an operation can make.
func (op Op) PutsMax() int64 {
	if op.Put != nil {
		return 1
	}
	if op.Txn == nil {
		return 0
	}
	var branches [2]int64
	for i, ops := range [...][]Op{op.Txn.Success, op.Txn.Failure} {
		for _, op := range ops {
			branches[i] += op.PutsMax()
		}
	}
	return max(branches[0], branches[1])
}
