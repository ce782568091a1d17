package settings

import (
	"reflect"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/must"
)

// FromFields converts a server.Config. It copies each field to the one with the same name in Settings, Identity or
// Deps, and panics if there is none. So a new public field needs no code here, and cannot be forgotten.
func FromFields(config any) (s *Settings, id Identity, deps Deps) {
	s = &Settings{}
	targets := []reflect.Value{reflect.ValueOf(s).Elem(), reflect.ValueOf(&id).Elem(), reflect.ValueOf(&deps).Elem()}
	for field, value := range reflect.ValueOf(config).Fields() {
		hasField := func(target reflect.Value) bool { return target.FieldByName(field.Name).IsValid() }
		i := slices.IndexFunc(targets, hasField)
		must.Be(i >= 0, "Settings, Identity or Deps has the field %s", field.Name)
		assign(targets[i].FieldByName(field.Name), value)
	}
	s.OnDisk = deps.OpenStore != nil
	return s, id, deps
}

// assign copies a slice by its elements, which converts each server.Member to a Member. It keeps a nil slice apart from
// an empty one: only a nil AuditCalls selects the default.
func assign(to, from reflect.Value) {
	if from.Kind() != reflect.Slice {
		to.Set(from)
		return
	}
	if from.IsNil() {
		return
	}
	to.Set(reflect.MakeSlice(to.Type(), from.Len(), from.Len()))
	for i := range from.Len() {
		to.Index(i).Set(from.Index(i).Convert(to.Type().Elem()))
	}
}
