package codec

import (
	"bytes"
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode"
)

// This file classifies types. It finds those that lose data in every value, which balsa.Open rejects, and those that
// lose none, which need no verification. Values of all other types are verified one by one: see roundTrip.

// LossAdvice is the next step in an error about data that an encoding would lose.
const LossAdvice = "use exported, named fields of concrete types, or tag the field json:\"-\" if it may be lost, " +
	"or give the type marshalers of its own, or the state machine a codec (balsa.CodecProvider)"

// TypeLoss describes the data that a default codec loses from every value, or returns "". If silent is set, it ignores
// anything that makes encoding fail.
func TypeLoss[T any](codec Codec[T], silent bool) string {
	t := reflect.TypeFor[T]()
	switch codec.(type) {
	case jsonCodec[T]:
		return jsonLoss(t, silent)
	case checkedBinaryCodec[T]:
		return lostBesideEmbedded(pointee(t), t.String(), "MarshalBinary", marshalsBinary, marshalBinary)
	}
	return ""
}

func pointee(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// jsonLoss describes the data that JSON loses from every value of type t, or returns "". t is not addressable where it
// is encoded.
func jsonLoss(t reflect.Type, silent bool) string {
	return (&jsonWalk{seen: map[jsonSeen]bool{}, silent: silent}).lost(t, t.String(), false)
}

type jsonWalk struct {
	seen   map[jsonSeen]bool
	silent bool // report only data that is lost without an error
}

type jsonSeen struct {
	t           reflect.Type
	addressable bool
}

// lost is jsonLoss for the part of a type that is found at path. Methods on pointers count only where the value is
// addressable: elsewhere encoding/json does not call them.
func (w *jsonWalk) lost(t reflect.Type, path string, addressable bool) string {
	at := jsonSeen{t, addressable}
	if w.seen[at] {
		return ""
	}
	w.seen[at] = true
	if marshalsItself(t) || addressable && marshalsItself(reflect.PointerTo(t)) {
		return lostBesideEmbedded(t, path, "MarshalJSON", marshalsItself, json.Marshal)
	}
	switch t.Kind() {
	case reflect.Func, reflect.Chan, reflect.Complex64, reflect.Complex128, reflect.UnsafePointer:
		if !w.silent {
			return fmt.Sprintf("%s is a %v, which JSON cannot have", path, t.Kind())
		}
	case reflect.Pointer:
		return w.lost(t.Elem(), path, true)
	case reflect.Slice:
		return w.lost(t.Elem(), path+"[]", true)
	case reflect.Array:
		return w.lost(t.Elem(), path+"[]", addressable)
	case reflect.Map:
		if k := t.Key(); !w.silent && !isJSONKey(k) {
			return fmt.Sprintf("%s has keys of type %v, which JSON cannot have", path, k)
		}
		return w.lost(t.Elem(), path+"[]", false)
	case reflect.Struct:
		return w.lostField(t, path, addressable)
	}
	return ""
}

var (
	jsonMarshaler   = reflect.TypeFor[json.Marshaler]()
	textMarshaler   = reflect.TypeFor[encoding.TextMarshaler]()
	jsonUnmarshaler = reflect.TypeFor[json.Unmarshaler]()
	textUnmarshaler = reflect.TypeFor[encoding.TextUnmarshaler]()
	zeroReporter    = reflect.TypeFor[interface{ IsZero() bool }]()
)

func marshalsItself(t reflect.Type) bool {
	return t.Implements(jsonMarshaler) || t.Implements(textMarshaler)
}

func unmarshalsItself(t reflect.Type) bool {
	return t.Implements(jsonUnmarshaler) || t.Implements(textUnmarshaler)
}

// isJSONLeaf reports whether encoding/json encodes t, or rejects it, without looking at fields or elements.
func isJSONLeaf(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Struct, reflect.Slice, reflect.Array, reflect.Pointer, reflect.Interface:
		return marshalsItself(reflect.PointerTo(t))
	case reflect.Map:
		return marshalsItself(reflect.PointerTo(t)) || !isJSONKey(t.Key())
	}
	return true
}

// isIgnored reports whether a field is declared to hold no data.
func isIgnored(f reflect.StructField) bool { return f.Tag.Get("json") == "-" || f.Name == "_" }

// lostBesideEmbedded looks for a field that is lost because a struct has the marshaler of an embedded field: a struct
// with an embedded time.Time is encoded as a time, and nothing else.
func lostBesideEmbedded(
	t reflect.Type, path, method string, has func(reflect.Type) bool, marshal func(any) ([]byte, error),
) string {
	if t.Kind() != reflect.Struct {
		return ""
	}
	encode := marshalerOf(has, marshal)
	for i := range t.NumField() {
		v, f := reflect.New(t).Elem(), t.Field(i)
		if f.Anonymous || !f.IsExported() || isIgnored(f) {
			continue
		}
		zero := encode(v)
		switch field := v.Field(i); {
		case field.CanInt():
			field.SetInt(1)
		case field.CanUint():
			field.SetUint(1)
		case field.Kind() == reflect.String:
			field.SetString("1")
		default:
			continue
		}
		if isPromoted(v, encode) && bytes.Equal(encode(v), zero) {
			return fmt.Sprintf("%s.%s is left out by the %s of an embedded field", path, f.Name, method)
		}
	}
	return ""
}

// isLosslessJSON reports whether every value of t that encoding/json accepts decodes to itself, provided that its
// strings are UTF-8. In doubt it reports false. within are the types that contain t: a value of a recursive type can be
// too deep to decode.
func isLosslessJSON(t reflect.Type, within []reflect.Type) bool {
	p := reflect.PointerTo(t)
	if slices.Contains(within, t) || marshalsItself(p) || unmarshalsItself(p) || p.Implements(zeroReporter) {
		return false
	}
	within = append(within, t)
	switch t.Kind() {
	case reflect.Pointer: // a pointer to nil is decoded as nil
		k := t.Elem().Kind()
		return k != reflect.Pointer && k != reflect.Slice && k != reflect.Map && isLosslessJSON(t.Elem(), within)
	case reflect.Slice, reflect.Array:
		return isLosslessJSON(t.Elem(), within)
	case reflect.Map:
		return isLosslessJSON(t.Key(), within) && isLosslessJSON(t.Elem(), within)
	case reflect.Struct:
		return hasLosslessFields(t, within, map[string]bool{})
	}
	return t.Kind() == reflect.Bool || t.Kind() == reflect.Float32 || t.Kind() == reflect.Float64 ||
		t.Kind() != reflect.Interface && isJSONKey(t)
}

// hasLosslessFields is isLosslessJSON for the fields of a struct. names are the JSON names that are taken.
func hasLosslessFields(t reflect.Type, within []reflect.Type, names map[string]bool) bool {
	for f := range t.Fields() {
		if isIgnored(f) {
			continue
		}
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if f.Anonymous && name == "" && f.Type.Kind() == reflect.Struct {
			if !hasLosslessFields(f.Type, within, names) {
				return false
			}
			continue
		}
		// encoding/json ignores a tag with certain characters, and the field's own name may be taken.
		unusual := strings.ContainsFunc(name, func(r rune) bool {
			return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_-.$@", r)
		})
		name = cmp.Or(name, f.Name)
		if f.Anonymous || !f.IsExported() || unusual || names[name] || !isLosslessJSON(f.Type, within) {
			return false
		}
		names[name] = true
	}
	return true
}

func isJSONKey(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.String, reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64, reflect.Uintptr:
		return true
	}
	return t.Implements(textMarshaler)
}

// lostField looks for a field that is omitted, although its tag does not ask for that.
func (w *jsonWalk) lostField(t reflect.Type, path string, addressable bool) string {
	fields := jsonFields(t, nil)
	for _, f := range fields {
		name := path + "." + f.path
		if f.hidden {
			return fmt.Sprintf("%s is not exported", name)
		}
		if o := f.conflict(fields); o != "" {
			return fmt.Sprintf("%s has the same name in JSON, %q, as %s.%s", name, f.name, path, o)
		}
		if why := w.lost(f.Type, name, addressable || f.byPointer); why != "" && !f.omitted {
			return why
		}
	}
	return ""
}

// jsonField is a field of a struct, or of one that is embedded there.
type jsonField struct {
	reflect.StructField
	path      string
	name      string // in JSON
	depth     int
	tagged    bool
	omitted   bool // omitted if it is zero
	byPointer bool
	hidden    bool // encoding/json ignores it
}

// conflict returns the path of a field that makes JSON omit f, because it has the same name at the same depth.
// Shadowing by a shallower field counts as intentional.
func (f jsonField) conflict(all []jsonField) (path string) {
	for _, o := range all {
		switch {
		case o.name != f.name || o.path == f.path:
		case o.depth < f.depth:
			return ""
		case o.depth == f.depth && (o.tagged || !f.tagged):
			path = o.path
		}
	}
	return path
}

// jsonFields returns the fields of t that JSON should have. within are the structs that t is embedded in.
func jsonFields(t reflect.Type, within []reflect.Type) (all []jsonField) {
	for i := range t.NumField() {
		f := t.Field(i)
		tag := f.Tag.Get("json")
		if isIgnored(f) || f.Type.Size() == 0 {
			continue // it holds no data
		}
		name, options, _ := strings.Cut(tag, ",")
		embedded := pointee(f.Type)
		if f.Anonymous && name == "" && embedded.Kind() == reflect.Struct && !marshalsItself(f.Type) {
			if slices.Contains(within, embedded) {
				continue
			}
			for _, inner := range jsonFields(embedded, append(slices.Clone(within), t)) {
				inner.path, inner.depth = f.Name+"."+inner.path, inner.depth+1
				inner.byPointer = inner.byPointer || f.Type != embedded
				all = append(all, inner)
			}
			continue
		}
		all = append(all, jsonField{
			StructField: f, path: f.Name, name: cmp.Or(name, f.Name), tagged: name != "",
			omitted: slices.Contains(strings.Split(options, ","), "omitzero"),
			hidden:  !f.IsExported() && !(f.Anonymous && embedded.Kind() == reflect.Struct),
		})
	}
	return all
}
