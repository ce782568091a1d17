package codec

import (
	"bytes"
	"reflect"
	"slices"
)

// A binary that lacks a field must know whether that has a value, and sees only its JSON. That can mislead: a pointer
// to an empty struct is {}, and a zero UUID is not "". In just those cases, the writer puts a mark after the colon:
//
//	{"Reset":<tab>{},"ID":<carriage return>"00000000-0000-0000-0000-000000000000"}
//
// The marks are white space, which every JSON decoder ignores, and which no common encoder writes there.
const (
	markValue = '\t'
	markZero  = '\r'
)

// zeroLiterals are the values that look zero by themselves. The last one is a time.Time.
var zeroLiterals = []string{`0`, `""`, `null`, `false`, `"0001-01-01T00:00:00Z"`}

// looksZero reports whether the next value is a zero literal, an empty array, or an object whose members look zero.
// Only then has it moved past the value. A mark overrides the looks.
func (c *cursor) looksZero() bool {
	switch c.b[c.i] {
	case markValue:
		return false
	case markZero:
		c.value()
		return true
	}
	switch c.peek() {
	case '[':
		return !c.more()
	case '{':
		for c.more() {
			c.key()
			if !c.looksZero() {
				return false
			}
		}
		return true
	}
	literal := c.value()
	for _, zero := range zeroLiterals {
		if string(literal) == zero {
			return true
		}
	}
	return false
}

// marker copies the output of json.Marshal, and adds the marks.
type marker struct {
	cursor
	out    []byte
	copied int // the input before this offset is in out
}

// appendMarked appends j, the JSON of a value with the shape s, to b.
func appendMarked(b, j []byte, s *shape) []byte {
	m := marker{cursor: cursor{b: j}, out: slices.Grow(b, len(j))}
	m.markParts(s)
	return append(m.out, j[m.copied:]...)
}

func (m *marker) markParts(s *shape) {
	switch first := m.peek(); {
	case !s.needsMarks():
		m.value()
	case first == '{' && s.kind == reflect.Struct:
		m.markStruct(s)
	case s.elem != nil && (first == '{' || first == '['):
		for m.more() {
			if first == '{' {
				m.key()
			}
			m.markParts(s.elem)
		}
	default:
		m.value()
	}
}

func (m *marker) markStruct(s *shape) {
	for i := -1; m.more(); {
		i = s.find(m.key(), i+1)
		switch {
		case i < 0:
			m.value()
		case s.fields[i].zero == nil:
			m.markParts(s.fields[i].shape)
		default:
			m.markField(&s.fields[i])
		}
	}
}

// markField marks a field's parts first, because their marks change how the whole looks.
func (m *marker) markField(f *field) {
	m.flush()
	from, to := m.i, len(m.out)
	m.markParts(f.shape)
	m.flush()
	j := m.b[from:m.i]
	isEmpty := f.isCollection && len(j) == len("{}")
	isZero := isEmpty || bytes.Equal(j, f.zero)
	written := cursor{b: m.out, i: to}
	switch looksZero := written.looksZero(); {
	case looksZero && !isZero:
		m.out = slices.Insert(m.out, to, markValue)
	case isZero && !looksZero:
		m.out = slices.Insert(m.out, to, markZero)
	}
}

func (m *marker) flush() {
	m.out = append(m.out, m.b[m.copied:m.i]...)
	m.copied = m.i
}
