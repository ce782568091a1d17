package codec

import (
	"bytes"
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"unicode"
)

// shape describes the JSON that a type decodes without loss. It is nil for a type that holds whatever encoding/json
// accepts for it, such as an int or a string.
type shape struct {
	t    reflect.Type   // not a pointer
	elem *shape         // of a slice, an array or a map
	kind reflect.Kind   // of t
	own  bool           // t has marshalers of its own, so its JSON need not resemble the rest of this shape
	keys map[string]int // the indexes of fields, by name

	fields  []field
	dropped []string // names whose values may be lost

	isUnmarked bool // no part of a value needs a mark; false for a type that contains itself
}

// field is a field of a struct, as encoding/json sees it.
type field struct {
	name  string
	shape *shape
	// zero is the encoding of the field's zero value. It is nil if looksZero is right for all values of the field.
	zero []byte
	// isCollection is set for a slice or a map, which is also zero if it is empty.
	isCollection bool
}

// shapeBuilder builds the shapes of a type and of its parts.
type shapeBuilder struct {
	shapes map[reflect.Type]*shape // a type may contain itself
}

// pointerDepthMax ends the search for the target of a pointer type, which may point to itself, without a shape.
const pointerDepthMax = 8

func shapeOf(t reflect.Type) *shape { return (&shapeBuilder{map[reflect.Type]*shape{}}).shapeOf(t) }

func (b *shapeBuilder) shapeOf(t reflect.Type) *shape {
	for range pointerDepthMax {
		t = pointee(t)
	}
	if s, ok := b.shapes[t]; ok {
		return s
	}
	switch t.Kind() {
	case reflect.Struct, reflect.Slice, reflect.Array, reflect.Map, reflect.Float32, reflect.Float64:
	default:
		return nil
	}
	if t == reflect.TypeFor[json.RawMessage]() {
		return nil
	}
	s := &shape{t: t, kind: t.Kind(), own: hasOwnJSON(t)}
	b.shapes[t] = s
	switch s.kind {
	case reflect.Struct:
		b.addFields(s)
	case reflect.Slice, reflect.Array, reflect.Map:
		s.elem = b.shapeOf(t.Elem())
	}
	isMarked := func(f field) bool { return f.zero != nil || f.shape.needsMarks() }
	s.isUnmarked = s.own || !s.elem.needsMarks() && !slices.ContainsFunc(s.fields, isMarked)
	return s
}

func (s *shape) needsMarks() bool { return s != nil && !s.isUnmarked }

func hasOwnJSON(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return marshalsItself(p) || unmarshalsItself(p)
}

// addFields follows the rules of encoding/json for embedded structs: of the fields with one name, the shallowest wins,
// and then a tagged one. Where no field wins, this type never writes the name, and the first field stands in.
func (b *shapeBuilder) addFields(s *shape) {
	s.keys = map[string]int{}
	var seen []reflect.Type
	for level := []reflect.Type{s.t}; len(level) > 0; {
		var tagged, untagged []reflect.StructField
		var embedded []reflect.Type
		for _, t := range level {
			if slices.Contains(seen, t) {
				continue
			}
			seen = append(seen, t)
			for f := range t.Fields() {
				if names, ok := strings.CutPrefix(f.Tag.Get("balsa"), "dropped="); ok {
					s.dropped = append(s.dropped, strings.Split(names, ",")...)
				}
				isEmbeddedStruct := f.Anonymous && pointee(f.Type).Kind() == reflect.Struct
				switch {
				case f.Tag.Get("json") == "-" || !f.IsExported() && !isEmbeddedStruct:
				case taggedName(f) != "":
					tagged = append(tagged, f)
				case isEmbeddedStruct:
					embedded = append(embedded, pointee(f.Type))
				default:
					untagged = append(untagged, f)
				}
			}
		}
		for _, f := range append(tagged, untagged...) {
			b.addField(s, f)
		}
		level = embedded
	}
}

func (b *shapeBuilder) addField(s *shape, f reflect.StructField) {
	name := cmp.Or(taggedName(f), f.Name)
	if _, isTaken := s.keys[name]; isTaken {
		return
	}
	added := field{name: name, shape: b.shapeOf(f.Type), zero: zeroOf(f)}
	added.isCollection = (f.Type.Kind() == reflect.Slice || f.Type.Kind() == reflect.Map) && !hasOwnJSON(f.Type)
	s.keys[name] = len(s.fields)
	s.fields = append(s.fields, added)
}

// taggedName returns the name in a field's tag, or "" if it has none that encoding/json accepts.
func taggedName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	isInvalid := strings.ContainsFunc(name, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("!#$%&()*+-./:;<=>?@[]^_{|}~ ", r)
	})
	if isInvalid {
		return ""
	}
	return name
}

// zeroOf returns the value of field.zero.
func zeroOf(f reflect.StructField) []byte {
	_, options, _ := strings.Cut(f.Tag.Get("json"), ",")
	isQuoted := slices.Contains(strings.Split(options, ","), "string")
	switch f.Type.Kind() {
	case reflect.Pointer, reflect.Interface, reflect.Map, reflect.Array:
	default:
		if !isQuoted && !hasOwnJSON(f.Type) {
			return nil
		}
	}
	holder := reflect.StructField{Name: "V", Type: f.Type}
	if isQuoted {
		holder.Tag = `json:",string"`
	}
	j := tryMarshal(json.Marshal, reflect.New(reflect.StructOf([]reflect.StructField{holder})).Elem())
	if j == nil {
		return []byte{} // no value is encoded as the zero value
	}
	return bytes.TrimPrefix(j[:len(j)-1], []byte(`{"V":`))
}

// find returns the index of the field that encoding/json decodes a key into, or -1. next is the most likely one.
func (s *shape) find(key []byte, next int) int {
	if next < len(s.fields) && s.fields[next].name == string(key) {
		return next
	}
	if i, ok := s.keys[string(key)]; ok {
		return i
	}
	for i := range s.fields {
		if strings.EqualFold(s.fields[i].name, string(key)) {
			return i
		}
	}
	return -1
}

func (s *shape) drops(key string) bool {
	return slices.ContainsFunc(s.dropped, func(name string) bool { return strings.EqualFold(name, key) })
}
