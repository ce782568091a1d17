package disk

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"math"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/kv"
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

// suffixBytes is the longest suffix: the moment, four numbers, and the length.
const suffixBytes = momentBytes + 4*binary.MaxVarintLen64 + 1

// appendKey appends the bare key: where a search for its newest version starts.
func appendKey[K []byte | string](b []byte, key K) []byte {
	b = append(b, kindVersion)
	b = append(b, key...)
	return append(b, 0)
}

// appendAt appends where a search starts for the newest version of a key that is not newer than the revision.
func appendAt[K []byte | string](b []byte, key K, revision int64) []byte {
	b = appendKey(b, key)
	b = binary.BigEndian.AppendUint64(b, ^uint64(revision))
	return append(b, 0, 0, 0, 0, momentBytes+1)
}

// appendMoment appends the key of the version of a key that was made at a moment, without its numbers: they take no
// part in the order.
func appendMoment[K []byte | string](b []byte, key K, m moment) []byte {
	b = appendKey(b, key)
	b = binary.BigEndian.AppendUint64(b, ^uint64(m.mod))
	b = binary.BigEndian.AppendUint32(b, ^uint32(m.sub))
	return append(b, momentBytes+1)
}

// appendVersion appends the key of a version.
func appendVersion[K []byte | string](b []byte, key K, v *kv.Stored) []byte {
	return appendSuffix(appendKey(b, key), v)
}

// appendSuffix appends what is known of a version but its value.
func appendSuffix(b []byte, v *kv.Stored) []byte {
	start := len(b)
	b = binary.BigEndian.AppendUint64(b, ^uint64(v.ModRevision))
	b = binary.BigEndian.AppendUint32(b, ^uint32(v.Sub))
	if v.Version.Version > 0 {
		b = appendNumbers(b, v)
	}
	return append(b, byte(len(b)-start+1))
}

// appendNumbers appends what is known of a version that is no tombstone, but its moment and its value.
func appendNumbers(b []byte, v *kv.Stored) []byte {
	b = binary.AppendUvarint(b, uint64(v.ModRevision-v.CreateRevision))
	b = binary.AppendUvarint(b, uint64(v.Version.Version))
	b = binary.AppendVarint(b, v.Lease)
	return binary.AppendUvarint(b, uint64(v.Length))
}

// parseVersion reads the key of a version. key is part of b.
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

// parseSuffix reads what appendSuffix has written, and reports whether it has.
func parseSuffix(b []byte, v *kv.Stored) bool {
	*v = kv.Stored{}
	if len(b) <= momentBytes || len(b) > suffixBytes || int(b[len(b)-1]) != len(b) {
		return false
	}
	v.ModRevision = int64(^binary.BigEndian.Uint64(b))
	v.Sub = int32(^binary.BigEndian.Uint32(b[8:]))
	if v.ModRevision <= 0 || v.Sub < 0 {
		return false
	}
	b = b[momentBytes : len(b)-1]
	return len(b) == 0 || parseNumbers(&b, v) && len(b) == 0
}

// parseNumbers takes from b what appendNumbers has written. v has its moment.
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
func appendEvent(b []byte, m moment) []byte { return append(m.append(append(b, kindEvent)), 0) }

func parseEvent(b []byte) (m moment, err error) {
	if len(b) != 1+momentBytes+1 || b[0] != kindEvent || b[len(b)-1] != 0 {
		return m, errKey(b)
	}
	return parseMoment(b[1:]), nil
}

// change is what an event says of the change that it is about.
type change struct {
	key     []byte
	deletes bool // it has made a tombstone

	// The version of the key before this one, if there was one.
	before kv.Stored // no revision: there was none. Without eventNumbers it has only its moment and its length
	was    bool      // it was no tombstone
}

// Flags of an event. The others are zero.
const (
	eventDeletes  = 1
	eventReplaces = 2 // there was a version before
	eventWas      = 4 // and that was no tombstone
	eventNumbers  = 8 // and all its numbers are there, not its length alone
)

// appendChange appends the value of an event: flags, the moment and the numbers of the version before, and the key.
//
// With the numbers Trim deletes a version by the very bytes of its key. An equal key of other bytes deletes it, too.
// But with the race detector Pebble panics if two files start with such keys.
func appendChange(b []byte, c *kv.DiskChange) []byte {
	start := len(b)
	b = append(b, 0)
	if c.Now.Version.Version == 0 {
		b[start] |= eventDeletes
	}
	if c.Before.ModRevision > 0 {
		b[start] |= eventReplaces
		b = moment{c.Before.ModRevision, c.Before.Sub}.append(b)
		if c.Before.Version.Version > 0 {
			b[start] |= eventWas | eventNumbers
			b = appendNumbers(b, &c.Before)
		} else {
			b = append(b, 0) // the length of a tombstone
		}
	}
	return append(b, c.Key...)
}

// parseChange reads the value of an event. The key is part of b.
func parseChange(b []byte) (c change, err error) {
	if len(b) == 0 || b[0]&^(eventDeletes|eventReplaces|eventWas|eventNumbers) != 0 {
		return c, errKey(b)
	}
	c.deletes, c.was, c.key = b[0]&eventDeletes != 0, b[0]&eventWas != 0, b[1:]
	if b[0]&eventReplaces == 0 {
		return c, nil
	}
	if len(c.key) < momentBytes {
		return c, errKey(b)
	}
	m := parseMoment(c.key)
	c.before.ModRevision, c.before.Sub, c.key = m.mod, m.sub, c.key[momentBytes:]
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

// appendLeased appends the key that says that a key is attached to a lease.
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

// errKey is the error for bytes that this package cannot have written. Pebble has found their checksum right.
func errKey(b []byte) error {
	return &corruptionError{wholeStore, fmt.Sprintf("invalid record %.100q", b)}
}

// split returns where the suffix starts. Pebble also calls it with what is left of a key whose prefix it has taken
// away, and with the last byte alone.
func split(b []byte) int {
	if len(b) == 0 {
		return 0
	}
	return max(0, len(b)-int(b[len(b)-1]))
}

// compareSuffixes compares the moments, and so all that comes before the numbers. If these counted, or the length, a
// search for a moment would miss the version that was made in it.
func compareSuffixes(a, b []byte) int {
	if len(a) == 0 || len(b) == 0 {
		return cmp.Compare(len(a), len(b))
	}
	return bytes.Compare(a[:min(len(a)-1, momentBytes)], b[:min(len(b)-1, momentBytes)])
}

func compare(a, b []byte) int {
	i, j := split(a), split(b)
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

// separator appends a key that is at least a and less than b, and short: the index of a file is made of such keys.
func separator(dst, a, b []byte) []byte {
	p, q := a[:split(a)], b[:split(b)]
	i := 0
	for i < len(p) && i < len(q) && p[i] == q[i] {
		i++
	}
	if i < len(p) && i < len(q) && p[i]+1 < q[i] {
		return append(append(append(dst, p[:i]...), p[i]+1), 0)
	}
	// The bytes are adjacent, so any later one can be raised. Otherwise the index would hold a long key whole.
	for j := i + 1; i < len(q) && j < len(p)-1; j++ {
		if p[j] < 0xff {
			return append(append(append(dst, p[:j]...), p[j]+1), 0)
		}
	}
	return append(dst, a...)
}
