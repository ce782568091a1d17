package etcddata

import (
	"encoding/binary"
	"fmt"

	"go.etcd.io/bbolt"
)

// Source describes the server that has sent a snapshot. It is in the file, so that it survives any client and any copy:
//
//	flags u8 (bit 0: unconfirmed), cluster ID u64, incarnation u64 for each member
type Source struct {
	Cluster      uint64
	Incarnations []uint64 // of the members' data directories; they differ between clusters with equal IDs
	// Unconfirmed means that no quorum has confirmed the state as current, so it may lack acknowledged writes.
	Unconfirmed bool
}

const (
	sourceUnconfirmed = 1
	sourceHeadBytes   = 1 + 8
)

func (s Source) encode() []byte {
	b := []byte{0}
	if s.Unconfirmed {
		b[0] |= sourceUnconfirmed
	}
	b = binary.LittleEndian.AppendUint64(b, s.Cluster)
	for _, incarnation := range s.Incarnations {
		b = binary.LittleEndian.AppendUint64(b, incarnation)
	}
	return b
}

// parseSource ignores unknown flags: a backup must stay restorable after a rollback.
func parseSource(b []byte) (Source, error) {
	if len(b) < sourceHeadBytes || (len(b)-sourceHeadBytes)%8 != 0 {
		return Source{}, fmt.Errorf("its %s has %d bytes, and is corrupt; use another copy", metaSource, len(b))
	}
	s := Source{Unconfirmed: b[0]&sourceUnconfirmed != 0, Cluster: binary.LittleEndian.Uint64(b[1:])}
	for b = b[sourceHeadBytes:]; len(b) > 0; b = b[8:] {
		s.Incarnations = append(s.Incarnations, binary.LittleEndian.Uint64(b))
	}
	return s, nil
}

func (db *DB) readSource(tx *bbolt.Tx, meta *bbolt.Bucket) (err error) {
	record := meta.Get([]byte(metaSource))
	// An etcd that was restored from the file keeps the record forever, and copies it into its own snapshots. Only
	// etcd's files list members.
	if record == nil || hasMembers(tx) {
		return nil
	}
	db.Source, err = parseSource(record)
	return err
}

func hasMembers(tx *bbolt.Tx) bool {
	members := tx.Bucket([]byte(bucketMembers))
	if members == nil {
		return false
	}
	first, _ := members.Cursor().First()
	return first != nil
}
