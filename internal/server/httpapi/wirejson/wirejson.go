// Package wirejson turns an encoded protocol buffer into etcd's JSON: that of protojson, with the original field names.
//
// Decoding a list of keys and passing it to protojson takes ten times as long as reading it from the store. So the
// usual fields are converted as they come. A message with anything else is left to protojson as a whole.
package wirejson

import (
	"encoding/base64"
	"slices"
	"strconv"
	"sync"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Append appends the JSON of a message of type t. The caller has encoded it, and so has limited its nesting.
func Append(text []byte, t protoreflect.MessageType, encoded []byte) ([]byte, error) {
	if converted, ok := appendMessage(text, layoutOf(t.Descriptor()), encoded); ok {
		return converted, nil
	}
	m := t.New().Interface()
	if err := proto.Unmarshal(encoded, m); err != nil {
		return nil, err
	}
	return protojson.MarshalOptions{UseProtoNames: true}.MarshalAppend(text, m)
}

// layout has the fields of a message by their numbers. It is nil for a type with a JSON form of its own.
type layout []field

// field caches a descriptor, whose methods would take most of the time.
type field struct {
	name        string // with its quotes and colon; empty if the field is left to protojson
	kind        protoreflect.Kind
	isList      bool
	isOneof     bool
	hasPresence bool
	names       protoreflect.EnumValueDescriptors
	layout      func() layout // lazy, because a type may contain itself
}

var layouts sync.Map // by descriptor

// numberMax bounds the size of a layout.
const numberMax = 64

func layoutOf(d protoreflect.MessageDescriptor) layout {
	if l, ok := layouts.Load(d); ok {
		return l.(layout)
	}
	if d.ParentFile().Package() == "google.protobuf" {
		return nil
	}
	l := make(layout, numberMax)
	for i := range d.Fields().Len() {
		if f := d.Fields().Get(i); f.Number() < numberMax && !f.IsMap() {
			l[f.Number()] = newField(f)
		}
	}
	layouts.Store(d, l)
	return l
}

func newField(d protoreflect.FieldDescriptor) field {
	f := field{
		name: `"` + d.TextName() + `":`, kind: d.Kind(), isList: d.IsList(), hasPresence: d.HasPresence(),
		isOneof: d.ContainingOneof() != nil, layout: sync.OnceValue(func() layout { return layoutOf(d.Message()) }),
	}
	if d.Enum() != nil {
		f.names = d.Enum().Values()
	}
	return f
}

// appendMessage needs the fields in the order of their numbers, as Go encodes them: then none can replace another.
func appendMessage(text []byte, l layout, encoded []byte) (_ []byte, ok bool) {
	text = append(text, '{')
	var last protowire.Number
	for hasOneof := false; len(encoded) > 0; {
		number, wire, n := protowire.ConsumeTag(encoded)
		if n < 0 || int(number) >= len(l) || l[number].name == "" {
			return nil, false
		}
		f := &l[number]
		if number < last || number == last && !f.isList || f.isOneof && hasOneof {
			return nil, false
		}
		text = l.appendName(text, last, number)
		last, hasOneof = number, hasOneof || f.isOneof
		if text, encoded, ok = f.appendValue(text, wire, encoded[n:]); !ok {
			return nil, false
		}
	}
	if l != nil && l[last].isList {
		text = append(text, ']')
	}
	return append(text, '}'), l != nil
}

// appendName appends what stands between the values of two fields. last is 0 before the first.
func (l layout) appendName(text []byte, last, number protowire.Number) []byte {
	if last == number {
		return append(text, ',')
	}
	if l[last].isList {
		text = append(text, ']')
	}
	if last != 0 {
		text = append(text, ',')
	}
	if text = append(text, l[number].name...); l[number].isList {
		text = append(text, '[')
	}
	return text
}

func (f *field) appendValue(text []byte, wire protowire.Type, encoded []byte) (_, rest []byte, ok bool) {
	keepsZero := f.isList || f.hasPresence // protojson omits the others, and Go does not encode them
	switch wire {
	case protowire.VarintType:
		if v, n := protowire.ConsumeVarint(encoded); n > 0 && (v != 0 || keepsZero) {
			text, ok = f.appendNumber(text, v)
			return text, encoded[n:], ok
		}
	case protowire.BytesType:
		if v, n := protowire.ConsumeBytes(encoded); n > 0 && (len(v) > 0 || keepsZero) {
			text, ok = f.appendBytes(reserve(text, len(v)*4/3+128), v)
			return text, encoded[n:], ok
		}
	}
	return nil, nil, false
}

// reserve doubles the capacity. append would grow a long text by a quarter, and so copy it five times over.
func reserve(text []byte, n int) []byte {
	if cap(text)-len(text) < n {
		return slices.Grow(text, max(n, len(text)))
	}
	return text
}

func (f *field) appendNumber(text []byte, v uint64) (_ []byte, ok bool) {
	switch f.kind {
	case protoreflect.Int64Kind:
		return append(strconv.AppendInt(append(text, '"'), int64(v), 10), '"'), true
	case protoreflect.Uint64Kind:
		return append(strconv.AppendUint(append(text, '"'), v, 10), '"'), true
	case protoreflect.BoolKind:
		return strconv.AppendBool(text, v != 0), true
	case protoreflect.EnumKind:
		if value := f.names.ByNumber(protoreflect.EnumNumber(v)); value != nil && uint64(value.Number()) == v {
			return strconv.AppendQuote(text, string(value.Name())), true
		}
	}
	return nil, false
}

func (f *field) appendBytes(text, v []byte) (_ []byte, ok bool) {
	switch f.kind {
	case protoreflect.MessageKind:
		return appendMessage(text, f.layout(), v)
	case protoreflect.BytesKind:
		return append(base64.StdEncoding.AppendEncode(append(text, '"'), v), '"'), true
	case protoreflect.StringKind:
		mayNeedEscape := func(c byte) bool { return c < ' ' || c > '~' || c == '"' || c == '\\' }
		return append(append(append(text, '"'), v...), '"'), !slices.ContainsFunc(v, mayNeedEscape)
	}
	return nil, false
}
