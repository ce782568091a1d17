package server

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/server/config/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// A store on disk would outlive its WAL, and a caller that names a directory expects data in it.
func TestInMemoryExcludesDisk(t *testing.T) {
	for _, c := range []Config{
		{InMemory: true, Dir: t.TempDir()},
		{InMemory: true, OpenStore: func() (kv.Disk, error) { return nil, nil }},
	} {
		if _, err := Open(t.Context(), c); err == nil || !strings.Contains(err.Error(), "Config.InMemory excludes") {
			t.Errorf("got %v", err)
		}
	}
}

// TestEveryFieldArrives sets one field at a time. tidy's TestEverySettingIsUsed follows each field from there.
func TestEveryFieldArrives(t *testing.T) {
	for field := range reflect.TypeFor[Config]().Fields() {
		var c Config
		given := reflect.ValueOf(&c).Elem().FieldByName(field.Name)
		setNonZero(given)
		s, id, deps := settings.FromFields(c)
		var arrivals []string
		for _, target := range []any{*s, id, deps} {
			for to, value := range reflect.ValueOf(target).Fields() {
				if !value.IsZero() && to.Name != "OnDisk" {
					arrivals = append(arrivals, fmt.Sprint(to.Name, value))
				}
			}
		}
		if want := fmt.Sprint(field.Name, given); !slices.Equal(arrivals, []string{want}) {
			t.Errorf("%s has arrived as %q", want, arrivals)
		}
		if s.OnDisk != (field.Name == "OpenStore") {
			t.Errorf("with %s, OnDisk is %t", field.Name, s.OnDisk)
		}
	}
}

func setNonZero(v reflect.Value) {
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString("text")
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
	case reflect.Func:
		v.Set(reflect.MakeFunc(v.Type(), func([]reflect.Value) []reflect.Value { return nil }))
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		setNonZero(v.Index(0))
	case reflect.Struct:
		for _, value := range v.Fields() {
			setNonZero(value)
		}
	default:
		v.Set(reflect.ValueOf(7).Convert(v.Type()))
	}
}

// An empty list selects no calls for the audit log, and a nil one the default.
func TestEmptyListIsNotTheDefault(t *testing.T) {
	s, _, _ := settings.FromFields(Config{AuditCalls: []string{}})
	if calls := s.WithDefaults().AuditCalls; len(calls) > 0 {
		t.Errorf("got %q", calls)
	}
}
