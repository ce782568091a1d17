// Package nearmiss finds types that were meant to implement an optional interface, but do not. A type assertion would
// silently disable the feature. balsa.CheckStateMachine documents the rules.
package nearmiss

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// Interface is an optional interface of package balsa.
type Interface struct {
	Name      string
	Type      reflect.Type
	Methods   []Method
	Inherited []Method // from the interfaces that it embeds; they show no intent to implement this one
	// MustForward means that a state machine that has the interface is not correct without it.
	MustForward bool
}

// Method is a method of an Interface.
type Method struct {
	Signature string // as the user writes it
	// Find calls MethodByName. With a variable name, the linker would keep every exported method of the program.
	Find func(reflect.Type) (reflect.Method, bool)
	// Resembles reports whether a method of this name, with another signature, shows the intent alone. It may be nil.
	Resembles func(signature reflect.Type) bool
}

// Check returns an error if v was meant to implement the interface, but does not. A field of the type wrapped is a
// value to which v forwards its calls.
func (i Interface) Check(v any, wrapped reflect.Type) error {
	t := reflect.TypeOf(v)
	if t.Implements(i.Type) {
		return nil
	}
	if i.isMeantBy(t) {
		return fmt.Errorf("%v does not implement balsa.%s: %s; correct that, or rename the methods that are not meant "+
			"for Balsa", t, i.Name, i.mistakes(t))
	}
	if inner := i.hiddenBy(v, wrapped); inner != nil {
		return fmt.Errorf("%v wraps %v, which implements balsa.%s, but hides that: %s; forward those methods",
			t, inner, i.Name, i.mistakes(t))
	}
	return nil
}

// isMeantBy reports whether t has all of several names, or one method that cannot be a coincidence.
func (i Interface) isMeantBy(t reflect.Type) bool {
	names := 0
	for _, m := range i.Methods {
		got, _ := m.lookUp(t, nil)
		if got == nil {
			continue
		}
		names++
		if got == m.signatureIn(i.Type) || m.Resembles != nil && m.Resembles(got) {
			return true
		}
	}
	return names > 1 && names == len(i.Methods)
}

// mistakes describes each method that t lacks.
func (i Interface) mistakes(t reflect.Type) string {
	var all []string
	for _, m := range slices.Concat(i.Methods, i.Inherited) {
		name, _, _ := strings.Cut(m.Signature, "(")
		switch got, obstacle := m.lookUp(t, nil); {
		case got == nil:
			all = append(all, "it lacks "+m.Signature)
		case got != m.signatureIn(i.Type):
			all = append(all, fmt.Sprintf("it has %s%s instead of %s",
				name, strings.TrimPrefix(got.String(), "func"), m.Signature))
		case obstacle != "":
			all = append(all, m.Signature+obstacle)
		}
	}
	return strings.Join(all, ", and ")
}

// hiddenBy returns the type of a value that implements the interface in a field of v, or nil.
func (i Interface) hiddenBy(v any, wrapped reflect.Type) reflect.Type {
	outer := reflect.Indirect(reflect.ValueOf(v))
	if !i.MustForward || outer.Kind() != reflect.Struct {
		return nil
	}
	for field, value := range outer.Fields() {
		if field.Type == wrapped && !value.IsNil() && value.Elem().Type().Implements(i.Type) {
			return value.Elem().Type()
		}
	}
	return nil
}

// lookUp returns the signature of t's method, or nil. obstacle says why a method that exists is not in t's method set.
// within are the types that embed t.
func (m Method) lookUp(t reflect.Type, within []reflect.Type) (signature reflect.Type, obstacle string) {
	if signature := m.signatureIn(t); signature != nil {
		return signature, ""
	}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	} else if signature := m.signatureIn(reflect.PointerTo(t)); signature != nil {
		return signature, " has a pointer receiver, so it needs a pointer"
	}
	if t.Kind() != reflect.Struct || slices.Contains(within, t) {
		return nil, ""
	}
	for field := range t.Fields() {
		if !field.Anonymous {
			continue
		}
		if signature, _ := m.lookUp(field.Type, append(within, t)); signature != nil {
			return signature, " is not promoted from " + field.Name + ", because another field or method has that name"
		}
	}
	return nil, ""
}

// signatureIn returns the type of the method in t's method set, without a receiver, or nil.
func (m Method) signatureIn(t reflect.Type) reflect.Type {
	method, ok := m.Find(t)
	if !ok {
		return nil
	}
	f := method.Type
	if t.Kind() == reflect.Interface {
		return f
	}
	return reflect.FuncOf(slices.Collect(f.Ins())[1:], slices.Collect(f.Outs()), f.IsVariadic())
}
