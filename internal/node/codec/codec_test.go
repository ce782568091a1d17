package codec

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
)

// plain is encoded as JSON.
type plain struct {
	Name string
	N    int
}

// packed has its own binary form, with fields that JSON does not see.
type packed struct{ name string }

func (p packed) AppendBinary(b []byte) ([]byte, error) { return append(b, "packed:"+p.name...), nil }
func (p *packed) UnmarshalBinary(b []byte) error {
	rest, ok := bytes.CutPrefix(b, []byte("packed:"))
	if !ok {
		return fmt.Errorf("%q is not packed", b)
	}
	p.name = string(rest)
	return nil
}

// marshalled has MarshalBinary instead of AppendBinary, and has it on its pointer.
type marshalled struct{ name string }

func (m *marshalled) MarshalBinary() ([]byte, error) { return []byte("marshalled:" + m.name), nil }
func (m *marshalled) UnmarshalBinary(b []byte) error {
	m.name = strings.TrimPrefix(string(b), "marshalled:")
	return nil
}

// odd is a type whose JSON cannot be read back.
type odd struct{ Kind fmt.Stringer }

type kind string

func (k kind) String() string { return string(k) }

type named []byte

// TestCodecs: every type of command round-trips through the log, in its expected encoding.
func TestCodecs(t *testing.T) {
	testCodec(t, []byte("abc"), "abc")
	testCodec(t, []byte{}, "")
	testCodec(t, "abc", "abc")
	testCodec(t, 42, "42")
	testCodec(t, plain{"a", 1}, `{"Name":"a","N":1}`)
	testCodec(t, &plain{"a", 1}, `{"Name":"a","N":1}`)
	testCodec(t, (*plain)(nil), "null")
	testCodec(t, named("abc"), `"YWJj"`)
	testCodec(t, packed{"a"}, "packed:a")
	testCodec(t, &packed{"a"}, "packed:a")
	testCodec(t, marshalled{"a"}, "marshalled:a")
	testCodec(t, &marshalled{"a"}, "marshalled:a")
	testCodec[any](t, "abc", `"abc"`)
	testCodec(t, json.RawMessage(`{"a":1}`), `{"a":1}`)
}

func testCodec[C any](t *testing.T, c C, want string) {
	t.Helper()
	codec := For[C]()
	head := strings.Repeat("h", 16)
	b, err := codec.Append([]byte(head), c)
	if err != nil || string(b) != head+want {
		t.Errorf("%T is encoded as %q, %v; want %q", c, b, err, head+want)
		return
	}
	got, err := codec.Decode(b[len(head):])
	if err != nil || !reflect.DeepEqual(got, c) {
		t.Errorf("%#v is read back as %#v, %v", c, got, err)
	}
}

// TestCodecRejects: a command that could not be read back is rejected before it is in the log. There it would stop
// every member at every start.
func TestCodecRejects(t *testing.T) {
	reject(t, odd{kind("a")}, "read back")
	reject[fmt.Stringer](t, kind("a"), "read back")
	reject(t, func() {}, "unsupported type")
	reject(t, json.RawMessage(`{`), "unexpected end")
}

func reject[C any](t *testing.T, c C, want string) {
	t.Helper()
	if b, err := For[C]().Append(nil, c); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%T is encoded as %q, %v; want %q", c, b, err, want)
	}
}

// TestDecodeRejects: commands that another program wrote are errors.
func TestDecodeRejects(t *testing.T) {
	if _, err := For[plain]().Decode([]byte("{")); err == nil {
		t.Error("a truncated object is accepted")
	}
	if _, err := For[packed]().Decode([]byte("x")); err == nil || errors.Unwrap(err) != nil {
		t.Errorf("data without the prefix is accepted: %v", err)
	}
	if _, err := For[*packed]().Decode([]byte("x")); err == nil {
		t.Error("data without the prefix is accepted")
	}
}
