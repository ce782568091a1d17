package codec

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
)

// A type with marshalers of its own may write a key that it never reads, or read one that it never writes, such as the
// old name of a field. So a key is lost only if the decoded value does not write it again, and is the same without it.

// probesMax bounds the keys that are tried in one value, because each costs a decoding. Further keys pass.
const probesMax = 64

// ownProbe looks for a lost key in the JSON of one value.
type ownProbe struct {
	t       reflect.Type
	tree    any // the JSON
	decoded any // a pointer to the value that tree decodes to
	probes  int
}

// probeOwn returns the first key in j that a type with marshalers of its own loses, or nil. In doubt it returns nil.
func probeOwn(j []byte, s *shape) *lossError {
	p := ownProbe{t: s.t, tree: treeOf(j)}
	p.decoded = p.decode()
	if p.decoded == nil {
		return nil
	}
	again := tryMarshal(json.Marshal, reflect.ValueOf(p.decoded).Elem())
	if again == nil {
		return nil
	}
	return p.find(p.tree, treeOf(again), s)
}

func treeOf(j []byte) (tree any) {
	d := json.NewDecoder(bytes.NewReader(j))
	d.UseNumber()
	d.Decode(&tree) // it is valid
	return tree
}

// decode returns a pointer to the value that the tree decodes to now, or nil.
func (p *ownProbe) decode() any {
	j, _ := json.Marshal(p.tree)
	v := reflect.New(p.t).Interface()
	if CatchPanic(func() error { return json.Unmarshal(j, v) }) != nil {
		return nil
	}
	return v
}

// find compares a part of the tree with the same part of what the decoded value writes. s serves only to find the tags
// of dropped fields, and may be nil.
func (p *ownProbe) find(read, written any, s *shape) *lossError {
	switch read := read.(type) {
	case map[string]any:
		object, _ := written.(map[string]any)
		return p.findInObject(read, object, s)
	case []any:
		list, _ := written.([]any)
		for i := range min(len(read), len(list)) {
			if loss := p.find(read[i], list[i], s.part("")); loss != nil {
				return loss.in(fmt.Sprintf("[%d]", i))
			}
		}
	}
	return nil
}

func (p *ownProbe) findInObject(read, written map[string]any, s *shape) *lossError {
	for _, key := range slices.Sorted(maps.Keys(read)) {
		again, isWritten := written[key]
		isDropped := s != nil && s.drops(key)
		switch {
		case isDropped:
		case isWritten:
			if loss := p.find(read[key], again, s.part(key)); loss != nil {
				return loss.in("." + key)
			}
		case p.isIgnored(read, key):
			return unknownField(key, p.t)
		}
	}
	return nil
}

// isIgnored reports whether a key of an object in the tree has a value, which the decoded value does not depend on.
func (p *ownProbe) isIgnored(object map[string]any, key string) bool {
	value := object[key]
	j, _ := json.Marshal(value)
	c := cursor{b: j}
	if c.looksZero() || p.probes == probesMax {
		return false
	}
	p.probes++
	delete(object, key)
	without := p.decode()
	object[key] = value
	return reflect.DeepEqual(without, p.decoded)
}

// part returns the shape of a field or of an element, or nil.
func (s *shape) part(key string) *shape {
	if s == nil {
		return nil
	}
	if i := s.find([]byte(key), 0); i >= 0 {
		return s.fields[i].shape
	}
	return s.elem
}
