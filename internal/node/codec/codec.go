// Package codec implements the default encodings of commands and results, and detects the data that they would lose.
// balsa.Codec documents the behaviour.
package codec

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
)

// Codec has the methods of balsa.Codec.
type Codec[C any] interface {
	Append(b []byte, c C) ([]byte, error)
	Decode(b []byte) (C, error)
}

// For returns the default codec of C: raw bytes, the type's own binary form, or JSON.
func For[C any]() Codec[C] {
	var zero C
	switch any(zero).(type) {
	case []byte:
		return any(bytesCodec{}).(Codec[C])
	case string:
		return any(stringCodec{}).(Codec[C])
	}
	switch t := reflect.TypeFor[C](); {
	case isTrustedBinary(t):
		return binaryCodec[C]{}
	case isBinary(reflect.PointerTo(t)):
		return checkedBinaryCodec[C]{binaryCodec[C]{}}
	case t.Kind() != reflect.Pointer || !isBinary(t):
		return newJSONCodec[C]()
	case isTrustedBinary(t.Elem()):
		return pointerCodec[C]{}
	}
	return checkedBinaryCodec[C]{pointerCodec[C]{}}
}

var (
	binaryAppender    = reflect.TypeFor[encoding.BinaryAppender]()
	binaryMarshaler   = reflect.TypeFor[encoding.BinaryMarshaler]()
	binaryUnmarshaler = reflect.TypeFor[encoding.BinaryUnmarshaler]()
)

// isBinary reports whether t has a binary marshaler and unmarshaler, declared or promoted.
func isBinary(t reflect.Type) bool { return t.Implements(binaryUnmarshaler) && marshalsBinary(t) }

func marshalsBinary(t reflect.Type) bool {
	return t.Implements(binaryAppender) || t.Implements(binaryMarshaler)
}

// isTrustedBinary reports whether *t has binary methods that were written for t. Like a Codec, they are not verified.
// A promoted method knows only the embedded field, and an UnmarshalBinary with a value receiver fills a copy.
func isTrustedBinary(t reflect.Type) bool {
	if !isBinary(reflect.PointerTo(t)) || t.Implements(binaryUnmarshaler) {
		return false
	}
	return !embeds(t, func(e reflect.Type) bool { return marshalsBinary(e) || e.Implements(binaryUnmarshaler) })
}

// embeds reports whether t is a struct with an embedded field whose type, or a pointer to it, satisfies has.
func embeds(t reflect.Type, has func(reflect.Type) bool) bool {
	if t.Kind() != reflect.Struct {
		return false
	}
	return slices.ContainsFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool {
		return f.Anonymous && (has(f.Type) || has(reflect.PointerTo(f.Type)))
	})
}

// marshalBinary returns the binary encoding of what p points to. A struct that embeds a time.Time and declares
// MarshalBinary still has the time's AppendBinary, which its UnmarshalBinary cannot read.
func marshalBinary(p any) ([]byte, error) {
	appended := marshalerOf(func(t reflect.Type) bool { return t.Implements(binaryAppender) },
		func(p any) ([]byte, error) { return appendBinary(nil, p) })
	v := reflect.ValueOf(p).Elem()
	if m, ok := p.(encoding.BinaryMarshaler); ok && v.Kind() == reflect.Struct && isPromoted(v, appended) {
		return m.MarshalBinary()
	}
	return appendBinary(nil, p)
}

func appendBinary(b []byte, v any) ([]byte, error) {
	if a, ok := v.(encoding.BinaryAppender); ok {
		return a.AppendBinary(b)
	}
	m, err := v.(encoding.BinaryMarshaler).MarshalBinary()
	return append(b, m...), err
}

type bytesCodec struct{}

func (bytesCodec) Append(b []byte, c []byte) ([]byte, error) { return append(b, c...), nil }
func (bytesCodec) Decode(b []byte) ([]byte, error)           { return b, nil }

type stringCodec struct{}

func (stringCodec) Append(b []byte, c string) ([]byte, error) { return append(b, c...), nil }
func (stringCodec) Decode(b []byte) (string, error)           { return string(b), nil }

type binaryCodec[C any] struct{}

func (binaryCodec[C]) Append(b []byte, c C) ([]byte, error) { return appendBinary(b, &c) }

func (binaryCodec[C]) Decode(b []byte) (c C, err error) {
	// A separate statement: in "return c, f(&c)", c could be read before the call.
	err = any(&c).(encoding.BinaryUnmarshaler).UnmarshalBinary(b)
	return c, err
}

var errNilCommand = errors.New("the command is nil")

// pointerCodec is binaryCodec for a C that is itself a pointer.
type pointerCodec[C any] struct{}

func (pointerCodec[C]) Append(b []byte, c C) ([]byte, error) {
	if reflect.ValueOf(c).IsNil() {
		return b, errNilCommand
	}
	return appendBinary(b, c)
}

func (pointerCodec[C]) Decode(b []byte) (c C, err error) {
	c = reflect.New(reflect.TypeFor[C]().Elem()).Interface().(C)
	return c, any(c).(encoding.BinaryUnmarshaler).UnmarshalBinary(b)
}

// checkedBinaryCodec wraps binaryCodec or pointerCodec for a type that is not trusted: see isTrustedBinary.
type checkedBinaryCodec[C any] struct{ Codec[C] }

func (codec checkedBinaryCodec[C]) Append(b []byte, c C) ([]byte, error) {
	encode := func(c C) ([]byte, error) {
		v := reflect.Indirect(reflect.ValueOf(c))
		if !v.IsValid() {
			return nil, errNilCommand
		}
		return marshalBinary(pointerTo(v).Interface())
	}
	return roundTrip(b, c, true, encode, func(data []byte, back *C) (err error) {
		*back, err = codec.Decode(data)
		return err
	})
}

type jsonCodec[C any] struct {
	lossless bool   // see isLosslessJSON
	shape    *shape // nil if Decode checks nothing
}

func newJSONCodec[C any]() jsonCodec[C] {
	t := reflect.TypeFor[C]()
	return jsonCodec[C]{lossless: isLosslessJSON(t, nil), shape: shapeOf(t)}
}

// ForResults returns a codec without the checks that only commands need. A member that lacks a field of a result would
// not have set it either. And marks would change the size of the session table, which must not depend on the release.
func ForResults[R any](codec Codec[R]) Codec[R] {
	if j, ok := codec.(jsonCodec[R]); ok {
		return jsonCodec[R]{lossless: j.lossless}
	}
	return codec
}

func (codec jsonCodec[C]) Append(b []byte, c C) ([]byte, error) {
	if codec.lossless {
		if j, err := json.Marshal(c); err == nil && !hasReplacement(j) {
			return codec.appendJSON(b, j), nil
		}
	}
	encode := func(c C) ([]byte, error) {
		j, err := json.Marshal(c)
		if err == nil && codec.shape.needsMarks() {
			j = codec.appendJSON(nil, j)
		}
		return j, err
	}
	return roundTrip(b, c, false, encode, codec.decode)
}

func (codec jsonCodec[C]) appendJSON(b, j []byte) []byte {
	if codec.shape.needsMarks() {
		return appendMarked(b, j, codec.shape)
	}
	return append(b, j...)
}

// hasReplacement reports whether j has U+FFFD, escaped or not. encoding/json writes it for bytes that are not UTF-8.
func hasReplacement(j []byte) bool {
	return bytes.Contains(j, []byte(`\ufffd`)) || bytes.Contains(j, []byte("\ufffd"))
}

func (codec jsonCodec[C]) Decode(b []byte) (c C, err error) {
	if err := codec.decode(b, &c); err != nil {
		return c, fmt.Errorf("as JSON: %w", err)
	}
	return c, nil
}

func (codec jsonCodec[C]) decode(j []byte, c *C) error {
	if err := json.Unmarshal(j, c); err != nil || codec.shape == nil {
		return err
	}
	return checkDecoded(j, c, codec.shape)
}
