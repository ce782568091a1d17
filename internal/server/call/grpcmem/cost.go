package grpcmem

import (
	"reflect"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Two bytes on the wire can decode to a 100-byte struct, and add a level of recursion. So a message's length does not
// bound its decoding cost, but its shape does.

const (
	// StructCopies counts each decoded struct together with its derived copies: the store's form of a request, once
	// before the log and once after it, or a response's field names in JSON.
	StructCopies = 3
	// elementBytes is what an element takes in a slice that grows by doubling, or in the wrapper of a oneof.
	elementBytes = 48
	// LevelBytes is the stack that one more level of nesting takes in a decoder, and in the code that walks the result.
	LevelBytes = 2 << 10
	// The first depthFree levels fit into the stack that every call has.
	depthFree = 4
	// Levels beyond depthMax are not examined, or this walk would use the stack that it is meant to bound.
	depthMax = 300
)

// shape describes the allocations of decoding a message type.
type shape struct {
	bytes  int64
	fields map[protowire.Number]field // those that allocate more than their own bytes
}

type field struct {
	message *shape // nil for a list of scalars
	packed  bool   // the elements of the list are numbers, and may share one field
}

var shapes sync.Map // reflect.Type → *shape

// DecodedBytes returns an upper bound on the memory of b when it is decoded as m's type, excluding its strings and
// bytes.
func DecodedBytes(m proto.Message, b []byte) int64 {
	s, ok := shapes.Load(reflect.TypeOf(m))
	if !ok {
		s, _ = shapes.LoadOrStore(reflect.TypeOf(m), shapeOf(m.ProtoReflect(), map[protoreflect.FullName]*shape{}))
	}
	bytes, depth := s.(*shape).measure(b, 0)
	return bytes + int64(max(0, depth-depthFree))*LevelBytes
}

func shapeOf(m protoreflect.Message, seen map[protoreflect.FullName]*shape) *shape {
	if s := seen[m.Descriptor().FullName()]; s != nil {
		return s
	}
	size := int64(reflect.TypeOf(m.Interface()).Elem().Size())
	s := &shape{bytes: StructCopies*size + elementBytes, fields: map[protowire.Number]field{}}
	seen[m.Descriptor().FullName()] = s
	for all, i := m.Descriptor().Fields(), 0; i < all.Len(); i++ {
		switch f := all.Get(i); {
		case f.IsMap():
			s.fields[f.Number()] = field{packed: true} // no message here has a map; charging per byte is a safe bound
		case f.Message() != nil && f.IsList():
			s.fields[f.Number()] = field{message: shapeOf(m.NewField(f).List().NewElement().Message(), seen)}
		case f.Message() != nil:
			s.fields[f.Number()] = field{message: shapeOf(m.NewField(f).Message(), seen)}
		case f.IsList():
			text := f.Kind() == protoreflect.StringKind || f.Kind() == protoreflect.BytesKind
			s.fields[f.Number()] = field{packed: !text}
		}
	}
	return s
}

// measure returns a message's decoded size and nesting depth. It stops where b is malformed, as the decoder does.
func (s *shape) measure(b []byte, depth int) (bytes int64, deepest int) {
	bytes, deepest = s.bytes, depth
	for len(b) > 0 {
		number, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			break
		}
		if b = b[n:]; kind == protowire.StartGroupType || depth > depthMax {
			return bytes + int64(len(b))*LevelBytes, deepest // each byte may be another level
		}
		if n = protowire.ConsumeFieldValue(number, kind, b); n < 0 {
			break
		}
		switch f, allocates := s.fields[number]; {
		case !allocates:
		case f.message != nil && kind == protowire.BytesType:
			inner, _ := protowire.ConsumeBytes(b)
			more, reached := f.message.measure(inner, depth+1)
			bytes, deepest = bytes+more, max(deepest, reached)
		case f.packed:
			bytes += int64(n) * elementBytes
		default:
			bytes += elementBytes
		}
		b = b[n:]
	}
	return bytes, deepest
}
