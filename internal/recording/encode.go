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

// encoder encodes values according to their shapes: see docs/internals/formats.md. The encoding is canonical.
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

// count writes the length of a slice or map. It distinguishes nil from empty, because the core writes to empty maps.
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
		for i, of := range s.of {
			e.value(of, s.field(v, i))
		}
	case formOneOf:
		i := s.typeIndex(v)
		if e.uint(uint64(i + 1)); i >= 0 {
			e.value(s.of[i], v.Elem())
		}
	}
}

// typeIndex returns the position in s.of of the dynamic type of interface value v, or -1.
func (s *shape) typeIndex(v reflect.Value) int {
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

// difference describes the first field in which two values differ, with its path. It returns "" if they encode equally.
func difference(s *shape, path string, want, got reflect.Value) string {
	var a, b encoder
	a.value(s, want)
	b.value(s, got)
	found := ""
	switch isList := s.form == formSlice || s.form == formEntries || s.form == formSize; {
	case bytes.Equal(a.b, b.b):
		return ""
	case s.form <= formError || s.form == formMap:
		return fmt.Sprintf("%s was %v, and is %v in the replay", path, want, got)
	case s.form == formStruct:
		for i, f := range s.fields {
			if f != removedField {
				name := path + "." + s.typ.Field(f).Name
				found = cmp.Or(found, difference(s.of[i], name, s.field(want, i), s.field(got, i)))
			}
		}
	case isList && want.Len() != got.Len():
		return fmt.Sprintf("%s had a length of %d, and has one of %d in the replay", path, want.Len(), got.Len())
	case isList:
		for i := 0; i < want.Len() && found == ""; i++ {
			found = difference(s.of[0], fmt.Sprintf("%s[%d]", path, i), want.Index(i), got.Index(i))
		}
	case want.IsNil():
		return path + " exists only in the replay"
	case got.IsNil():
		return path + " is missing in the replay"
	case s.form == formPointer:
		found = difference(s.of[0], path, want.Elem(), got.Elem())
	case s.form == formOneOf && s.typeIndex(want) == s.typeIndex(got):
		found = difference(s.of[s.typeIndex(got)], path, want.Elem(), got.Elem())
	}
	return cmp.Or(found, path+" differs in the replay")
}
