package etcddata

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/internal/store/kv"
	"google.golang.org/protobuf/encoding/protowire"
)

// The buckets of etcd's db, and the fixed keys in them.
const (
	bucketKey     = "key"
	bucketMeta    = "meta"
	bucketLease   = "lease"
	bucketAlarm   = "alarm"
	bucketCluster = "cluster"
	bucketMembers = "members"
	bucketRemoved = "members_removed"
	bucketAuth    = "auth"
	bucketUsers   = "authUsers"
	bucketRoles   = "authRoles"

	metaIndex          = "consistent_index"
	metaTerm           = "term"
	metaConfState      = "confState"
	metaStorageVersion = "storageVersion"
	metaScheduled      = "scheduledCompactRev"
	metaFinished       = "finishedCompactRev"
	metaSource         = "balsaSource" // etcd ignores it

	clusterVersion = "clusterVersion"
	authEnabled    = "authEnabled"
	authRevision   = "authRevision"
)

// The key bucket has each version under its revision: 8 bytes for the revision, '_', 8 bytes for the change, and a
// 't' for a delete.
const (
	revisionBytes  = 17
	tombstoneBytes = revisionBytes + 1
)

func appendRevision(b []byte, revision int64, sub int32) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(revision))
	return binary.BigEndian.AppendUint64(append(b, '_'), uint64(sub))
}

// parseRevision reads the key of a version.
func parseRevision(b []byte) (revision int64, sub int32, tombstone bool, err error) {
	tombstone = len(b) == tombstoneBytes
	if len(b) != revisionBytes && !tombstone || b[8] != '_' || tombstone && b[revisionBytes] != 't' {
		return 0, 0, false, fmt.Errorf("%q is not a revision", b)
	}
	main, change := binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[9:])
	if main >= 1<<62 || change >= 1<<31 {
		return 0, 0, false, fmt.Errorf("revision %d, change %d is out of range", main, change)
	}
	return int64(main), int32(change), tombstone, nil
}

// appendLease appends etcd's protobuf encoding of a lease: field 1 is its ID, and field 2 its TTL.
func appendLease(b []byte, l kv.Lease) []byte {
	b = protowire.AppendVarint(protowire.AppendTag(b, 1, protowire.VarintType), uint64(l.ID))
	return protowire.AppendVarint(protowire.AppendTag(b, 2, protowire.VarintType), uint64(l.TTL))
}

func parseLease(b []byte) (l kv.Lease, err error) {
	err = fields(b, func(n protowire.Number, v uint64, _ []byte) {
		switch n {
		case 1:
			l.ID = int64(v)
		case 2:
			l.TTL = int64(v)
		}
	})
	return l, err
}

var errNoMessage = errors.New("it is not a protocol buffer")

// fields calls visit with each field of a message: numbers in v, bytes in b.
func fields(message []byte, visit func(n protowire.Number, v uint64, b []byte)) error {
	for len(message) > 0 {
		n, kind, size := protowire.ConsumeTag(message)
		if size < 0 {
			return errNoMessage
		}
		message = message[size:]
		var v uint64
		var b []byte
		switch kind {
		case protowire.VarintType:
			v, size = protowire.ConsumeVarint(message)
		case protowire.BytesType:
			b, size = protowire.ConsumeBytes(message)
		default:
			size = protowire.ConsumeFieldValue(n, kind, message)
		}
		if size < 0 {
			return errNoMessage
		}
		message = message[size:]
		visit(n, v, b)
	}
	return nil
}

// numbers reads the given numeric fields of a message.
func numbers(message []byte, into map[protowire.Number]*uint64) error {
	return fields(message, func(n protowire.Number, v uint64, _ []byte) {
		if p := into[n]; p != nil {
			*p = v
		}
	})
}

// field returns a length-delimited field of a message, or nil if the message has none.
func field(message []byte, number protowire.Number) (found []byte, err error) {
	err = fields(message, func(n protowire.Number, _ uint64, b []byte) {
		if n == number {
			found = b
		}
	})
	return found, err
}
