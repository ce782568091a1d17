package recording

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"reflect"
	"slices"

	"github.com/balsa-raft/balsa/raft"
)

// encoder writes values by their shapes: see docs/internals/formats.md. Equal values have equal bytes.
type encoder struct{ b []byte }

func (e *encoder) put(s *shape, pointer any) { e.value(s, reflect.ValueOf(pointer).Elem()) }

func (e *encoder) uint(n uint64) { e.b = binary.AppendUvarint(e.b, n) }

func (e *encoder) text(s string) {
	e.uint(uint64(len(s)))
	e.b = append(e.b, s...)
}

func (e *encoder) flag(yes bool) bool {
	if e.b = append(e.b, 0); yes {
		e.b[len(e.b)-1] = 1
	}
	return yes
}

// count keeps nil apart from empty: the core writes to an empty map.
func (e *encoder) count(v reflect.Value) int {
	if v.IsNil() {
		e.uint(0)
	} else {
		e.uint(uint64(v.Len()) + 1)
	}
	return v.Len()
}

func (e *encoder) value(s *shape, v reflect.Value) {
	switch s.form {
	case formUint:
		e.uint(v.Uint())
	case formInt:
		e.uint(uint64(v.Int()))
	case formBool:
		e.flag(v.Bool())
	case formString:
		e.text(v.String())
	case formError:
		if e.flag(!v.IsNil()) {
			e.text(v.Interface().(error).Error())
		}
	case formSize:
		e.uint(uint64(v.Len()))
	case formBytes:
		e.text(string(v.Bytes()))
	case formEntries:
		es, _ := reflect.TypeAssert[[]raft.Entry](v)
		e.entries(es)
	case formBlocks:
		e.entries(v.Interface().([][]raft.Entry)...)
	case formSlice:
		for i := range e.count(v) {
			e.value(s.of[0], v.Index(i))
		}
	case formMap:
		e.count(v)
		keys := v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int { return cmp.Compare(a.Uint(), b.Uint()) })
		for _, key := range keys {
			e.value(s.of[0], key)
			e.value(s.of[1], v.MapIndex(key))
		}
	case formPointer:
		if e.flag(!v.IsNil()) {
			e.value(s.of[0], v.Elem())
		}
	case formStruct:
		for i, field := range s.fields {
			e.value(s.of[i], exposed(v.Field(field)))
		}
	case formOneOf:
		i := s.which(v)
		if e.uint(uint64(i + 1)); i >= 0 {
			e.value(s.of[i], v.Elem())
		}
	}
}

// which returns the place of the type of an interface's value, or -1.
func (s *shape) which(v reflect.Value) int {
	if v.IsNil() {
		return -1
	}
	t := v.Elem().Type()
	return slices.IndexFunc(s.of, func(of *shape) bool { return of.typ == t })
}

func (e *encoder) entries(blocks ...[]raft.Entry) {
	n := 0
	for _, es := range blocks {
		n += len(es)
	}
	e.uint(uint64(n))
	var last raft.Entry
	for _, es := range blocks {
		for _, entry := range es {
			e.uint(uint64(entry.Term - last.Term))
			e.uint(uint64(entry.Index - last.Index))
			e.uint(uint64(entry.Type))
			e.uint(uint64(len(entry.Data)))
			if last = entry; entry.Type == raft.EntryConfiguration {
				e.b = append(e.b, entry.Data...)
			}
		}
	}
}

// difference says where two values first differ, by the path of a field. It is empty if they have the same bytes.
func difference(s *shape, path string, was, is reflect.Value) string {
	var a, b encoder
	a.value(s, was)
	b.value(s, is)
	found := ""
	switch isRow := s.form == formSlice || s.form == formEntries || s.form == formSize; {
	case bytes.Equal(a.b, b.b):
		return ""
	case s.form <= formError || s.form == formMap:
		return fmt.Sprintf("%s was %v, and is %v in the replay", path, was, is)
	case s.form == formStruct:
		for i, f := range s.fields {
			name := path + "." + s.typ.Field(f).Name
			found = cmp.Or(found, difference(s.of[i], name, exposed(was.Field(f)), exposed(is.Field(f))))
		}
	case isRow && was.Len() != is.Len():
		return fmt.Sprintf("%s had a length of %d, and has one of %d in the replay", path, was.Len(), is.Len())
	case isRow:
		for i := 0; i < was.Len() && found == ""; i++ {
			found = difference(s.of[0], fmt.Sprintf("%s[%d]", path, i), was.Index(i), is.Index(i))
		}
	case was.IsNil():
		return path + " exists only in the replay"
	case is.IsNil():
		return path + " is missing in the replay"
	case s.form == formPointer:
		found = difference(s.of[0], path, was.Elem(), is.Elem())
	case s.form == formOneOf && s.which(was) == s.which(is):
		found = difference(s.of[s.which(is)], path, was.Elem(), is.Elem())
	}
	return cmp.Or(found, path+" differs in the replay")
}
