package recording

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"reflect"

	"github.com/balsa-raft/balsa/raft"
)

// commandBytesMax is the largest command size that the decoder accepts.
const commandBytesMax = 64 << 20

// decoder reads what encoder writes. After an error it returns zero values.
type decoder struct {
	b     []byte
	err   error
	zeros []byte // the shared backing array of all commands
}

func (d *decoder) get(s *shape, pointer any) { d.value(s, reflect.ValueOf(pointer).Elem()) }

func (d *decoder) fail(format string, args ...any) {
	if d.err == nil {
		d.b, d.err = nil, fmt.Errorf(format, args...)
	}
}

func (d *decoder) uint() uint64 {
	n, size := binary.Uvarint(d.b)
	if size <= 0 {
		d.fail("truncated number")
		return 0
	}
	d.b = d.b[size:]
	return n
}

func (d *decoder) upTo(limit int) int {
	n := d.uint()
	if n > uint64(limit) {
		d.fail("%d exceeds the maximum of %d", n, limit)
		return 0
	}
	return int(n)
}

func (d *decoder) text() string {
	n := d.uint()
	if n > uint64(len(d.b)) {
		d.fail("truncated string")
		return ""
	}
	s := string(d.b[:n])
	d.b = d.b[n:]
	return s
}

func (d *decoder) command() []byte {
	n := d.upTo(commandBytesMax)
	if n > len(d.zeros) {
		d.zeros = make([]byte, min(2*n, commandBytesMax))
	}
	return d.zeros[:n:n]
}

// value decodes into v, which must be zero.
func (d *decoder) value(s *shape, v reflect.Value) {
	switch s.form {
	case formUint:
		v.SetUint(d.uint())
	case formInt:
		v.SetInt(int64(d.uint()))
	case formBool:
		v.SetBool(d.upTo(1) == 1)
	case formString:
		v.SetString(d.text())
	case formError:
		if d.upTo(1) == 1 {
			v.Set(reflect.ValueOf(errors.New(d.text())))
		}
	case formSize:
		v.SetBytes(d.command())
	case formBytes:
		v.SetBytes([]byte(d.text()))
	case formEntries:
		v.Set(reflect.ValueOf(d.entries(false)))
	case formBlocks:
		if es := d.entries(true); es != nil {
			v.Set(reflect.ValueOf([][]raft.Entry{es}))
		}
	case formSlice:
		n := d.upTo(len(d.b))
		if n > 0 {
			v.Set(reflect.MakeSlice(s.typ, 0, 0))
		}
		for ; n > 1 && d.err == nil; n-- {
			v.Set(reflect.Append(v, d.element(s.of[0])))
		}
	case formMap:
		n := d.upTo(len(d.b))
		if n > 0 {
			v.Set(reflect.MakeMap(s.typ))
		}
		for ; n > 1 && d.err == nil; n-- {
			v.SetMapIndex(d.element(s.of[0]), d.element(s.of[1]))
		}
	case formPointer:
		if d.upTo(1) == 1 {
			v.Set(d.newValue(s.of[0]).Addr())
		}
	case formStruct:
		for i, of := range s.of {
			d.value(of, s.field(v, i))
		}
	case formOneOf:
		if i := d.upTo(len(s.of)); i > 0 {
			v.Set(d.newValue(s.of[i-1]))
		}
	}
}

func (d *decoder) newValue(s *shape) reflect.Value {
	v := reflect.New(s.typ).Elem()
	d.value(s, v)
	return v
}

// element decodes one element of a slice or map. It must consume at least one byte, or a short input could allocate
// unbounded memory.
func (d *decoder) element(s *shape) reflect.Value {
	before := len(d.b)
	v := d.newValue(s)
	if len(d.b) == before {
		d.fail("%v has no fields", s.typ)
	}
	return v
}

func (d *decoder) entries(contiguous bool) (es []raft.Entry) {
	var e raft.Entry
	for n := d.upTo(len(d.b)); n > 0 && d.err == nil; n-- {
		e.Term += raft.Term(d.uint())
		step := raft.Index(d.uint())
		if e.Index += step; contiguous && es != nil && step != 1 {
			d.fail("entry %d is out of order", e.Index) // the core would return the same entries forever
		}
		if e.Type = raft.EntryType(d.upTo(math.MaxUint8)); e.Type == raft.EntryConfiguration {
			e.Data = []byte(d.text())
		} else {
			e.Data = d.command()
		}
		es = append(es, e)
	}
	return es
}
