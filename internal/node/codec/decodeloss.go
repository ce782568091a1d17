package codec

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
)

// This file finds the values that json.Unmarshal has silently dropped or changed. Another release of the application
// has written them, and would apply the command differently.

// lossError names a value that decoding has lost.
type lossError struct {
	path    string // built from the inside out
	problem string
}

func (e *lossError) Error() string { return e.path + " " + e.problem }

func (e *lossError) in(step string) *lossError {
	e.path = step + e.path
	return e
}

const upgradeAdvice = "run the release that wrote the command"

func unknownField(key string, of reflect.Type) *lossError {
	return &lossError{fmt.Sprintf(".%.100s", key), fmt.Sprintf("has a value, but %v lacks that field: upgrade this "+
		"member; if the field was removed on purpose, add _ struct{} `balsa:\"dropped=%.100s\"` to the type", of, key)}
}

// checkDecoded returns an error if c, which has the shape s and was decoded from j, lacks a value that j has.
func checkDecoded[C any](j []byte, c *C, s *shape) error {
	finder := lossFinder{cursor: cursor{b: j}}
	loss := finder.find(s)
	if loss == nil && finder.sawOwn && !bytes.Equal(j, tryMarshal(json.Marshal, reflect.ValueOf(c).Elem())) {
		finder = lossFinder{cursor: cursor{b: j}, probesOwn: true}
		loss = finder.find(s)
	}
	if loss != nil {
		return loss.in(reflect.TypeFor[C]().String())
	}
	return nil
}

// lossFinder compares JSON with the shape that it was decoded into.
type lossFinder struct {
	cursor
	sawOwn    bool // it has skipped an object or an array of a type with marshalers of its own
	probesOwn bool // look into those too, which is slow
}

// find returns the first loss in the next value, or nil after it has moved past that value.
func (f *lossFinder) find(s *shape) *lossError {
	first := f.peek()
	hasMembers := first == '{' || first == '['
	switch {
	case s == nil:
	case s.own && hasMembers && f.probesOwn:
		return probeOwn(f.value(), s)
	case s.own:
		f.sawOwn = f.sawOwn || hasMembers
	case s.kind == reflect.Float32 || s.kind == reflect.Float64:
		return findRounding(f.value(), s.t)
	case first == '{' && s.kind == reflect.Struct:
		return f.findInStruct(s)
	case first == '{' && s.elem != nil:
		return f.findInMap(s)
	case first == '[' && (s.elem != nil || s.kind == reflect.Array):
		return f.findInList(s)
	}
	f.value()
	return nil
}

func (f *lossFinder) findInStruct(s *shape) *lossError {
	var filled uint64 // a bit for each of the first fields
	for i := -1; f.more(); {
		key := f.key()
		i = s.find(key, i+1)
		switch {
		case i >= 0 && filled&(1<<i) != 0: // encoding/json ignores case, so a new field can overwrite an old one
			return &lossError{"." + s.fields[i].name,
				"would get two values, whose names differ only in case: " + upgradeAdvice}
		case i >= 0:
			filled |= 1 << i
			if loss := f.find(s.fields[i].shape); loss != nil {
				return loss.in("." + s.fields[i].name)
			}
		case len(s.dropped) > 0 && s.drops(string(key)):
			f.value()
		case !f.looksZero():
			return unknownField(string(key), s.t)
		}
	}
	return nil
}

func (f *lossFinder) findInMap(s *shape) *lossError {
	for f.more() {
		key := f.key()
		if loss := f.find(s.elem); loss != nil {
			return loss.in(fmt.Sprintf("[%.40q]", key))
		}
	}
	return nil
}

func (f *lossFinder) findInList(s *shape) *lossError {
	for i := 0; f.more(); i++ {
		var loss *lossError
		if s.kind != reflect.Array || i < s.t.Len() {
			loss = f.find(s.elem)
		} else if !f.looksZero() {
			loss = &lossError{problem: fmt.Sprintf("does not fit into %v: %s", s.t, upgradeAdvice)}
		}
		if loss != nil {
			return loss.in(fmt.Sprintf("[%d]", i))
		}
	}
	return nil
}

// A decimal with this many digits survives the conversion to a float and back.
const (
	float32Digits = 6
	float64Digits = 15
)

// findRounding returns a loss if the float type t would not write the number in j again, as it does for its own values.
func findRounding(j []byte, t reflect.Type) *lossError {
	bits, exactDigits := 64, float64Digits
	if t.Kind() == reflect.Float32 {
		bits, exactDigits = 32, float32Digits
	}
	j = bytes.Trim(j, `"`) // the option "string"
	if len(j) <= exactDigits && !bytes.ContainsAny(j, "eE") {
		return nil
	}
	f, err := strconv.ParseFloat(string(j), bits)
	if err != nil {
		return nil // json.Unmarshal has accepted it, so it is null
	}
	var buffers [3][32]byte
	shortest := strconv.AppendFloat(buffers[0][:0], f, 'e', -1, bits)
	if bytes.Equal(appendDigits(buffers[1][:0], j), appendDigits(buffers[2][:0], shortest)) {
		return nil
	}
	return &lossError{problem: fmt.Sprintf("has more digits than a %v holds: %s", t.Kind(), upgradeAdvice)}
}

// appendDigits appends the significant digits of a number to the empty slice b.
func appendDigits(b, number []byte) []byte {
	for _, c := range number {
		if c == 'e' || c == 'E' {
			break
		}
		if c >= '0' && c <= '9' {
			b = append(b, c)
		}
	}
	return bytes.Trim(b, "0")
}
