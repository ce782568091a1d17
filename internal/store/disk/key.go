package disk

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"math"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Key prefixes.
const (
	kindNote    = 'a'
	kindBlock   = 'c'
	kindVersion = 'k'
	kindLease   = 'l'
	kindEvent   = 'r'
	kindState   = 's'
	kindTrim    = 't'
)

// suffixBytes is the maximum suffix length: the position, four numbers, and the length byte.
const suffixBytes = positionBytes + 4*binary.MaxVarintLen64 + 1

// appendKey appends the bare key, which is the seek key for its newest version.
func appendKey[K []byte | string](b []byte, key K) []byte {
	b = append(b, kindVersion)
	b = append(b, key...)
	return append(b, 0)
}

// appendAt appends the seek key for the newest version of a key at or before the revision.
func appendAt[K []byte | string](b []byte, key K, revision int64) []byte {
	b = appendKey(b, key)
	b = binary.BigEndian.AppendUint64(b, ^uint64(revision))
	return append(b, 0, 0, 0, 0, positionBytes+1)
}

// appendPosition appends the key of the version at a position, without its numbers, which do not affect the order.
func appendPosition[K []byte | string](b []byte, key K, m position) []byte {
	b = appendKey(b, key)
	b = binary.BigEndian.AppendUint64(b, ^uint64(m.mod))
	b = binary.BigEndian.AppendUint32(b, ^uint32(m.sub))
	return append(b, positionBytes+1)
}

// appendVersion appends the key of a version.
func appendVersion[K []byte | string](b []byte, key K, v *kv.Stored) []byte {
	return appendSuffix(appendKey(b, key), v)
}

// appendSuffix appends a version's metadata: everything but its value.
func appendSuffix(b []byte, v *kv.Stored) []byte {
	start := len(b)
	b = binary.BigEndian.AppendUint64(b, ^uint64(v.ModRevision))
	b = binary.BigEndian.AppendUint32(b, ^uint32(v.Sub))
	if v.Version.Version > 0 {
		b = appendNumbers(b, v)
	}
	return append(b, byte(len(b)-start+1))
}

// appendNumbers appends the create revision, version number, lease and value length of a version that is not a
// tombstone.
func appendNumbers(b []byte, v *kv.Stored) []byte {
	b = binary.AppendUvarint(b, uint64(v.ModRevision-v.CreateRevision))
	b = binary.AppendUvarint(b, uint64(v.Version.Version))
	b = binary.AppendVarint(b, v.Lease)
	return binary.AppendUvarint(b, uint64(v.Length))
}

// parseVersion decodes the key of a version. key aliases b.
func parseVersion(b []byte, v *kv.Stored) (key []byte, err error) {
	n := split(b)
	if n < 2 || b[0] != kindVersion || b[n-1] != 0 {
		return nil, errKey(b)
	}
	if !parseSuffix(b[n:], v) {
		return nil, errKey(b)
	}
	return b[1 : n-1], nil
}

// parseSuffix is the inverse of appendSuffix. It reports whether b is valid.
func parseSuffix(b []byte, v *kv.Stored) bool {
	*v = kv.Stored{}
	if len(b) <= positionBytes || len(b) > suffixBytes || int(b[len(b)-1]) != len(b) {
		return false
	}
	v.ModRevision = int64(^binary.BigEndian.Uint64(b))
	v.Sub = int32(^binary.BigEndian.Uint32(b[8:]))
	if v.ModRevision <= 0 || v.Sub < 0 {
		return false
	}
	b = b[positionBytes : len(b)-1]
	return len(b) == 0 || parseNumbers(&b, v) && len(b) == 0
}

// parseNumbers consumes from b what appendNumbers has written. v.ModRevision must already be set.
func parseNumbers(b *[]byte, v *kv.Stored) bool {
	var created, number uint64
	ok := uvarint(b, &created) && uvarint(b, &number)
	lease, n := binary.Varint(*b)
	if !ok || n <= 0 || number == 0 || number > math.MaxInt64 || created >= uint64(v.ModRevision) {
		return false
	}
	*b = (*b)[n:]
	v.CreateRevision, v.Version.Version, v.Lease = v.ModRevision-int64(created), int64(number), lease
	return parseLength(b, v)
}

func parseLength(b *[]byte, v *kv.Stored) bool {
	var length uint64
	ok := uvarint(b, &length) && length <= math.MaxInt32
	v.Length = int(length)
	return ok
}

func uvarint(b *[]byte, x *uint64) bool {
	var n int
	*x, n = binary.Uvarint(*b)
	*b = (*b)[max(n, 0):]
	return n > 0
}

// appendEvent appends the key of a change.
func appendEvent(b []byte, m position) []byte { return append(m.append(append(b, kindEvent)), 0) }

func parseEvent(b []byte) (m position, err error) {
	if len(b) != 1+positionBytes+1 || b[0] != kindEvent || b[len(b)-1] != 0 {
		return m, errKey(b)
	}
	return parsePosition(b[1:]), nil
}

// change is the decoded value of an event.
type change struct {
	key     []byte
	deletes bool // the change wrote a tombstone

	// The previous version of the key, if any.
	before  kv.Stored // ModRevision is 0 if there was none. Without eventNumbers it has only a position and length
	existed bool      // before is not a tombstone
}

// Flags of an event. All other bits are zero.
const (
	eventDeletes  = 1
	eventReplaces = 2 // there was a previous version
	eventExisted  = 4 // and it was not a tombstone
	eventNumbers  = 8 // and the event has all its numbers, not only its length
)

// appendChange appends the value of an event: flags, the position and numbers of the previous version, and the key.
//
// The numbers let Trim delete a version by the exact bytes of its key. A key that compares equal but has other bytes
// would delete it too, but with the race detector Pebble panics if two files start with such keys.
func appendChange(b []byte, c *kv.DiskChange) []byte {
	start := len(b)
	b = append(b, 0)
	if c.Now.Version.Version == 0 {
		b[start] |= eventDeletes
	}
	if c.Before.ModRevision > 0 {
		b[start] |= eventReplaces
		b = position{c.Before.ModRevision, c.Before.Sub}.append(b)
		if c.Before.Version.Version > 0 {
			b[start] |= eventExisted | eventNumbers
			b = appendNumbers(b, &c.Before)
		} else {
			b = append(b, 0) // the length of a tombstone
		}
	}
	return append(b, c.Key...)
}

// parseChange decodes the value of an event. The key aliases b.
func parseChange(b []byte) (c change, err error) {
	if len(b) == 0 || b[0]&^(eventDeletes|eventReplaces|eventExisted|eventNumbers) != 0 {
		return c, errKey(b)
	}
	c.deletes, c.existed, c.key = b[0]&eventDeletes != 0, b[0]&eventExisted != 0, b[1:]
	if b[0]&eventReplaces == 0 {
		return c, nil
	}
	if len(c.key) < positionBytes {
		return c, errKey(b)
	}
	m := parsePosition(c.key)
	c.before.ModRevision, c.before.Sub, c.key = m.mod, m.sub, c.key[positionBytes:]
	var ok bool
	if b[0]&eventNumbers != 0 {
		ok = parseNumbers(&c.key, &c.before)
	} else {
		ok = parseLength(&c.key, &c.before)
	}
	if !ok || m.mod <= 0 {
		return c, errKey(b)
	}
	return c, nil
}

// appendLeased appends the key of the record that attaches a key to a lease.
func appendLeased[K []byte | string](b []byte, lease int64, key K) []byte {
	b = append(b, kindLease)
	b = binary.BigEndian.AppendUint64(b, uint64(lease))
	b = append(b, key...)
	return append(b, 0)
}

// endOfLease returns the first key after those of a lease.
func endOfLease(lease int64) []byte {
	if uint64(lease) == math.MaxUint64 {
		return []byte{kindLease + 1, 0}
	}
	return append(binary.BigEndian.AppendUint64([]byte{kindLease}, uint64(lease)+1), 0)
}

func parseLeased(b []byte) (key []byte, err error) {
	if len(b) < 10 || b[0] != kindLease || b[len(b)-1] != 0 {
		return nil, errKey(b)
	}
	return b[9 : len(b)-1], nil
}

// errKey is the error for a record that has a valid checksum, but that this package cannot have written.
func errKey(b []byte) error {
	return &corruptionError{wholeStore, fmt.Sprintf("invalid record %.100q", b)}
}

// split returns the offset of the suffix. Pebble also calls it with a key whose prefix it has stripped, and with the
// last byte alone.
func split(b []byte) int {
	if len(b) == 0 {
		return 0
	}
	return max(0, len(b)-int(b[len(b)-1]))
}

// compareSuffixes compares only the positions. If the numbers or the length counted, a seek to a position would miss
// the version at that position.
func compareSuffixes(a, b []byte) int {
	if len(a) == 0 || len(b) == 0 {
		return cmp.Compare(len(a), len(b))
	}
	return bytes.Compare(a[:min(len(a)-1, positionBytes)], b[:min(len(b)-1, positionBytes)])
}

func compare(a, b []byte) int {
	i, j := split(a), split(b)
	if end := i + positionBytes; i == j && end < len(a) && end < len(b) { // as for all versions of one key
		return bytes.Compare(a[:end], b[:end])
	}
	if c := bytes.Compare(a[:i], b[:j]); c != 0 {
		return c
	}
	return compareSuffixes(a[i:], b[j:])
}

// comparer is the order of the keys. Its name is stored in each file: files with another order are rejected.
var comparer = (&pebble.Comparer{
	Name:                 "balsa.kv.1",
	Compare:              compare,
	Equal:                func(a, b []byte) bool { return compare(a, b) == 0 },
	Split:                split,
	ComparePointSuffixes: compareSuffixes,
	CompareRangeSuffixes: compareSuffixes,
	AbbreviatedKey: func(b []byte) (short uint64) {
		b = b[:split(b)]
		for i := range 8 {
			short <<= 8
			if i < len(b) {
				short |= uint64(b[i])
			}
		}
		return short
	},
	Separator: separator,
	Successor: func(dst, a []byte) []byte { return append(dst, a...) },
	ImmediateSuccessor: func(dst, a []byte) []byte {
		return append(append(dst, a...), 0)
	},
}).EnsureDefaults()

// separator appends a short key in [a, b), for the index of a table.
func separator(dst, a, b []byte) []byte {
	p, q := a[:split(a)], b[:split(b)]
	i := 0
	for i < len(p) && i < len(q) && p[i] == q[i] {
		i++
	}
	if i < len(p) && i < len(q) && p[i]+1 < q[i] {
		return append(append(append(dst, p[:i]...), p[i]+1), 0)
	}
	// The differing bytes are consecutive, so increment a later byte of a. Otherwise the index would hold a long key in
	// full.
	for j := i + 1; i < len(q) && j < len(p)-1; j++ {
		if p[j] < 0xff {
			return append(append(append(dst, p[:j]...), p[j]+1), 0)
		}
	}
	return append(dst, a...)
}
