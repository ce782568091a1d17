package codec

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"
)

// roundTrip appends the encoding of c to b if it decodes to c again. Otherwise its error names the fields that differ.
// A command that cannot be decoded would stop every member at each start, and one that decodes to another value is an
// acknowledged write that lost data.
func roundTrip[C any](
	b []byte, c C, binary bool, encode func(C) ([]byte, error), decode func([]byte, *C) error,
) ([]byte, error) {
	var data []byte
	var back C
	d := valueDiff{root: reflect.TypeFor[C](), binary: binary}
	err := CatchPanic(func() (err error) { data, err = encode(c); return err })
	if err != nil {
		back, d.unencodable = c, true
	} else if err = CatchPanic(func() error { return decode(data, &back) }); err != nil {
		err = fmt.Errorf("it could not be read back: %w", err)
	}
	d.compare(reflect.ValueOf(&c).Elem(), reflect.ValueOf(&back).Elem())
	switch found := strings.Join(d.found, "; "); {
	case found != "" && err != nil:
		return b, fmt.Errorf("%s: %w", found, err)
	case found != "":
		return b, errors.New(found + ": " + LossAdvice)
	case err != nil:
		return b, err
	}
	return append(b, data...), nil
}

// Diff names the fields in which decoded differs from c, or returns "". It ignores what roundTrip ignores.
func Diff[C any](c, decoded C) string {
	d := valueDiff{root: reflect.TypeFor[C]()}
	d.compare(reflect.ValueOf(&c).Elem(), reflect.ValueOf(&decoded).Elem())
	return strings.Join(d.found, "; ")
}

// CatchPanic returns a panic of f as an error. A method that is promoted from an embedded nil pointer panics, and every
// member encodes the results of sessions.
func CatchPanic(f func() error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic: %v", r)
		}
	}()
	return f()
}

// valueDiff compares a value with its decoded copy. Unlike reflect.DeepEqual it names the fields that differ, and
// ignores the differences that the documentation of Codec lists.
type valueDiff struct {
	root        reflect.Type
	binary      bool // the codec uses binary marshalers, not JSON
	unencodable bool // there is no copy: find the parts of the value that JSON rejects

	path  []pathStep
	found []string

	references int
	visited    map[reference]bool
}

// pathStep is a struct field, a map key or an index.
type pathStep struct {
	field string
	key   reflect.Value
	index int
}

// reference is a pair of pointers, maps or slices.
type reference struct {
	t    reflect.Type
	a, b uintptr
	len  int
}

const (
	diffsReported       = 4    // an error names no more fields than this
	untrackedReferences = 1000 // a value with fewer references skips cycle detection
)

func (d *valueDiff) report(format string, args ...any) {
	var s strings.Builder
	s.WriteString(d.root.String())
	for _, step := range d.path {
		switch {
		case step.field != "":
			s.WriteString("." + step.field)
		case step.key.IsValid():
			fmt.Fprintf(&s, "[%.40q]", fmt.Sprint(step.key))
		default:
			fmt.Fprintf(&s, "[%d]", step.index)
		}
	}
	d.found = append(d.found, s.String()+" "+fmt.Sprintf(format, args...))
}

func (d *valueDiff) compareAt(step pathStep, a, b reflect.Value) {
	if len(d.found) < diffsReported {
		d.path = append(d.path, step)
		d.compare(a, b)
		d.path = d.path[:len(d.path)-1]
	}
}

// compare reports where b, the decoded value, differs from a. They have the same type.
func (d *valueDiff) compare(a, b reflect.Value) {
	if d.unencodable && !d.binary && isJSONLeaf(a.Type()) {
		if CatchPanic(func() error { _, err := json.Marshal(pointerTo(a).Interface()); return err }) != nil {
			d.report("cannot be encoded")
		}
		return
	}
	switch a.Kind() {
	case reflect.Pointer, reflect.Interface, reflect.Func, reflect.Chan:
		d.compareIndirect(a, b)
	case reflect.Struct:
		d.compareStructs(pointerTo(a).Elem(), pointerTo(b).Elem())
	case reflect.Slice, reflect.Array:
		d.compareLists(a, b)
	case reflect.Map:
		d.compareMaps(a, b)
	case reflect.String:
		d.compareStrings(a, b)
	default:
		if isNaN := !a.Equal(a) && !b.Equal(b); !a.Equal(b) && !isNaN {
			d.reportChange(b)
		}
	}
}

func (d *valueDiff) reportChange(decoded reflect.Value) {
	if decoded.IsZero() {
		d.report("would be lost")
	} else {
		d.report("would be decoded as a different value")
	}
}

func (d *valueDiff) compareStrings(a, b reflect.Value) {
	switch s := a.String(); {
	case s == b.String():
	case s == "" && b.String() == "0" && a.Type() == reflect.TypeFor[json.Number]():
	case string([]rune(s)) == b.String():
		d.report("is not UTF-8, which JSON would change (use []byte)")
	default:
		d.reportChange(b)
	}
}

func (d *valueDiff) compareIndirect(a, b reflect.Value) {
	switch {
	case a.IsNil() != b.IsNil():
		d.reportChange(b)
	case a.IsNil():
	case a.Kind() == reflect.Interface && a.Elem().Type() != b.Elem().Type():
		d.report("has type %v, and would be decoded as %v", a.Elem().Type(), b.Elem().Type())
	case a.Kind() == reflect.Interface, a.Kind() == reflect.Pointer && d.firstVisit(a, b):
		d.compare(a.Elem(), b.Elem())
	}
}

// firstVisit keeps a cyclic value from overflowing the stack.
func (d *valueDiff) firstVisit(a, b reflect.Value) bool {
	if d.references++; d.references < untrackedReferences {
		return true
	}
	if d.visited == nil {
		d.visited = map[reference]bool{}
	}
	r := reference{t: a.Type(), a: a.Pointer(), b: b.Pointer()}
	if a.Kind() == reflect.Slice {
		r.len = a.Len()
	}
	first := !d.visited[r]
	d.visited[r] = true
	return first
}

func (d *valueDiff) compareLists(a, b reflect.Value) {
	switch isSlice := a.Kind() == reflect.Slice; {
	case isSlice && a.Type().Elem().Kind() == reflect.Uint8:
		// Marshalers normalize bytes: a net.IP grows to 16, and a json.RawMessage loses its white space.
		if !bytes.Equal(a.Bytes(), b.Bytes()) && !d.sameMarshaled(a, b) {
			d.reportChange(b)
		}
	case a.Len() != b.Len():
		d.reportChange(b)
	case !isSlice || d.firstVisit(a, b):
		for i := range a.Len() {
			d.compareAt(pathStep{index: i}, a.Index(i), b.Index(i))
		}
	}
}

func (d *valueDiff) compareMaps(a, b reflect.Value) {
	if !d.firstVisit(a, b) {
		return
	}
	before := len(d.found)
	var keys map[string]reflect.Value // b's keys, by their encoding: == can differ for equal times
	for key, value := range a.Seq2() {
		other := key
		if !b.MapIndex(key).IsValid() {
			if keys == nil {
				keys = d.marshaledKeys(b)
			}
			other = keys[string(d.marshaled(key))]
		}
		if !other.IsValid() {
			d.report("would lose the key %.40q: it is not UTF-8, or does not decode to itself", fmt.Sprint(key))
			return
		}
		d.compareAt(pathStep{key: key}, key, other)
		d.compareAt(pathStep{key: key}, value, b.MapIndex(other))
	}
	if a.Len() != b.Len() && len(d.found) == before {
		d.report("has %d keys, and would be decoded with %d", a.Len(), b.Len())
	}
}

func (d *valueDiff) marshaledKeys(m reflect.Value) map[string]reflect.Value {
	keys := map[string]reflect.Value{}
	for key := range m.Seq() {
		if data := d.marshaled(key); data != nil && m.MapIndex(key).IsValid() { // NaN is never found
			keys[string(data)] = key
		}
	}
	return keys
}

// compareStructs needs addressable values.
func (d *valueDiff) compareStructs(a, b reflect.Value) {
	t := a.Type()
	if t == reflect.TypeFor[time.Time]() {
		if !a.Addr().Interface().(*time.Time).Equal(*b.Addr().Interface().(*time.Time)) {
			d.reportChange(b)
		}
		return
	}
	// Only a type's own marshalers know which of its unexported fields are data, and which are caches or locks.
	opaque := d.sameMarshaled(a, b) && !isPromoted(a, d.marshaled)
	if opaque && d.binary && isTrustedBinary(t) {
		return
	}
	for i := range t.NumField() {
		f := t.Field(i)
		private := !f.IsExported() && (opaque || !f.Anonymous && a.Field(i).IsZero())
		if !private && !isIgnored(f) {
			d.compareAt(pathStep{field: f.Name}, fieldOf(a, i), fieldOf(b, i))
		}
	}
}

func (d *valueDiff) sameMarshaled(a, b reflect.Value) bool {
	data := d.marshaled(a)
	return data != nil && bytes.Equal(data, d.marshaled(b))
}

// marshaled returns what v's marshaler writes. It returns nil if that fails, or if v has no marshaler and unmarshaler.
func (d *valueDiff) marshaled(v reflect.Value) []byte {
	p := reflect.PointerTo(v.Type())
	asJSON := marshalsItself(p) && unmarshalsItself(p)
	switch {
	case isBinary(p) && (d.binary || !asJSON):
		return tryMarshal(marshalBinary, v)
	case asJSON:
		return tryMarshal(json.Marshal, v)
	}
	return nil
}

// tryMarshal returns the encoding of a pointer to v, or nil if there is none.
func tryMarshal(marshal func(any) ([]byte, error), v reflect.Value) (data []byte) {
	if CatchPanic(func() (err error) { data, err = marshal(pointerTo(v).Interface()); return err }) != nil {
		return nil
	}
	return append([]byte{}, data...)
}

// marshalerOf returns tryMarshal for the values whose pointer type satisfies has. Other values have no encoding.
func marshalerOf(has func(reflect.Type) bool, marshal func(any) ([]byte, error)) func(reflect.Value) []byte {
	return func(v reflect.Value) []byte {
		if !has(reflect.PointerTo(v.Type())) {
			return nil
		}
		return tryMarshal(marshal, v)
	}
}

// isPromoted reports whether the struct v is encoded exactly as one of its embedded fields is. Reflection cannot
// distinguish a promoted method from a declared one.
func isPromoted(v reflect.Value, marshal func(reflect.Value) []byte) bool {
	for i := range v.NumField() {
		if !v.Type().Field(i).Anonymous {
			continue
		}
		f := fieldOf(v, i)
		for (f.Kind() == reflect.Interface || f.Kind() == reflect.Pointer) && !f.IsNil() {
			f = f.Elem()
		}
		if data := marshal(f); data != nil && bytes.Equal(data, marshal(v)) {
			return true
		}
	}
	return false
}

// fieldOf returns a field of the addressable struct v. Its methods can be called even if it is not exported.
func fieldOf(v reflect.Value, i int) reflect.Value {
	f := v.Field(i)
	return reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem()
}

// pointerTo returns a pointer to v, or to a copy if v is not addressable.
func pointerTo(v reflect.Value) reflect.Value {
	if v.CanAddr() {
		return v.Addr()
	}
	p := reflect.New(v.Type())
	p.Elem().Set(v)
	return p
}
