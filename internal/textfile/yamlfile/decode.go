package yamlfile

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Decode decodes a result of Documents into a T, whose maps must have strings as keys. An unknown field or a repeated
// key is an error, and each error names a line.
//
// The library decodes only the scalars. In a mapping it would compare all pairs of keys, and report each equal pair.
func Decode[T any](document *yaml.Node) (value T, _ error) {
	if err := decode(document.Content[0], reflect.ValueOf(&value).Elem()); err != nil {
		return value, withAdvice(err)
	}
	return value, nil
}

// ResolveAlias returns the node that an alias refers to, or else n.
func ResolveAlias(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func isNull(n *yaml.Node) bool { return n.ShortTag() == "!!null" }

func decode(n *yaml.Node, out reflect.Value) error {
	n = ResolveAlias(n)
	switch {
	case n.Kind == yaml.MappingNode && out.Kind() == reflect.Map:
		out.Set(reflect.MakeMap(out.Type()))
		return decodeMapping(n, out, map[string]bool{})
	case n.Kind == yaml.MappingNode && out.Kind() == reflect.Struct:
		return decodeMapping(n, out, map[string]bool{})
	case n.Kind == yaml.SequenceNode && out.Kind() == reflect.Slice:
		return decodeSequence(n, out)
	}
	scalar := *n
	scalar.Content = nil // the library only has to reject a collection here
	err := scalar.Decode(out.Addr().Interface())
	if wrongType, ok := errors.AsType[*yaml.TypeError](err); ok {
		return errors.New(wrongType.Errors[0])
	}
	if err != nil {
		return fmt.Errorf("line %d: %w", n.Line, err)
	}
	return nil
}

// decodeSequence skips null items, as the library does.
func decodeSequence(n *yaml.Node, out reflect.Value) error {
	items := reflect.MakeSlice(out.Type(), len(n.Content), len(n.Content))
	count := 0
	for _, item := range n.Content {
		if isNull(item) {
			continue
		}
		if err := decode(item, items.Index(count)); err != nil {
			return err
		}
		count++
	}
	out.Set(items.Slice(0, count))
	return nil
}

// decodeMapping skips null keys, as the library does. isSet has the keys that override those of a merged mapping.
func decodeMapping(n *yaml.Node, out reflect.Value, isSet map[string]bool) error {
	lines := map[string]int{}
	var merged []*yaml.Node
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], ResolveAlias(n.Content[i+1])
		if isNull(key) {
			continue
		}
		var name string
		if err := decode(key, reflect.ValueOf(&name).Elem()); err != nil {
			return err
		}
		if first, isRepeated := lines[name]; isRepeated {
			return fmt.Errorf("line %d: key %.200q is already defined at line %d", key.Line, name, first)
		}
		lines[name] = key.Line
		switch {
		case key.Tag == "!!merge" && value.Kind == yaml.SequenceNode:
			merged = value.Content
		case key.Tag == "!!merge":
			merged = []*yaml.Node{value}
		case !isSet[name]:
			isSet[name] = true
			if err := decodeEntry(name, key.Line, value, out); err != nil {
				return err
			}
		}
	}
	for _, item := range merged {
		mapping := ResolveAlias(item)
		if mapping.Kind != yaml.MappingNode {
			return fmt.Errorf("line %d: << must refer to a mapping", item.Line)
		}
		if err := decodeMapping(mapping, out, isSet); err != nil {
			return err
		}
	}
	return nil
}

func decodeEntry(name string, line int, value *yaml.Node, out reflect.Value) error {
	if out.Kind() == reflect.Map {
		element := reflect.New(out.Type().Elem()).Elem()
		err := decode(value, element)
		out.SetMapIndex(reflect.ValueOf(name), element)
		return err
	}
	var known []string
	for i := range out.NumField() {
		field := out.Type().Field(i)
		if !field.IsExported() {
			continue
		}
		fieldName := cmp.Or(field.Tag.Get("yaml"), strings.ToLower(field.Name))
		if fieldName == name {
			return decode(value, out.Field(i))
		}
		known = append(known, fieldName)
	}
	return fmt.Errorf("line %d: field %.200s not found among %s", line, name, strings.Join(known, ", "))
}
