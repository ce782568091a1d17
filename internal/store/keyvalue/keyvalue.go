// Package keyvalue encodes etcd's mvccpb.KeyValue without building the message first.
package keyvalue

import (
	"encoding/binary"
	"math/bits"
)

// Version is one version of a key. Its Version is 1 at creation, and 0 if the key does not exist.
type Version struct {
	Value          []byte
	CreateRevision int64
	ModRevision    int64
	Version        int64
	Lease          int64
}

// Append appends the message.
func Append[K string | []byte](b []byte, key K, v *Version) []byte {
	b = appendBytes(b, 1, key)
	b = appendNumber(b, 2, v.CreateRevision)
	b = appendNumber(b, 3, v.ModRevision)
	b = appendNumber(b, 4, v.Version)
	b = appendBytes(b, 5, v.Value)
	return appendNumber(b, 6, v.Lease)
}

// AppendField appends the message as a field of another one. The field's number is below 16.
func AppendField[K string | []byte](b []byte, field byte, key K, v *Version) []byte {
	return Append(AppendHeader(b, field, size(len(key), len(v.Value), v)), key, v)
}

// FieldBytes is the length of what AppendField appends for a key of that length.
func FieldBytes(key int, v *Version) int { return FieldBytesFor(key, len(v.Value), v) }

// FieldBytesFor is FieldBytes for a value of that length. It ignores v.Value.
func FieldBytesFor(key, value int, v *Version) int { return WithHeader(size(key, value, v)) }

// AppendHeader appends the tag and the length of a field that has n bytes.
func AppendHeader(b []byte, field byte, n int) []byte {
	const lengthDelimited = 2
	return binary.AppendUvarint(append(b, field<<3|lengthDelimited), uint64(n))
}

// WithHeader returns the length of a field of n bytes, including its tag and length prefix.
func WithHeader(n int) int { return 1 + uvarintBytes(uint64(n)) + n }

func size(key, value int, v *Version) (n int) {
	for _, length := range [...]int{key, value} {
		if length > 0 {
			n += WithHeader(length)
		}
	}
	for _, number := range [...]int64{v.CreateRevision, v.ModRevision, v.Version, v.Lease} {
		if number != 0 {
			n += 1 + uvarintBytes(uint64(number))
		}
	}
	return n
}

func appendBytes[T string | []byte](b []byte, field byte, v T) []byte {
	if len(v) == 0 {
		return b
	}
	return append(AppendHeader(b, field, len(v)), v...)
}

func appendNumber(b []byte, field byte, v int64) []byte {
	if v == 0 {
		return b
	}
	return binary.AppendUvarint(append(b, field<<3), uint64(v))
}

func uvarintBytes(v uint64) int { return (bits.Len64(v|1) + 6) / 7 }
