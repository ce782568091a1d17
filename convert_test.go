package balsa

import (
	"context"
	"log/slog"
	"net"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/trace"
	"github.com/balsa-raft/balsa/vfs"
)

// TestEveryFieldArrives: a field of the API that a conversion omits, or fills from another one, would be ignored
// silently.
func TestEveryFieldArrives(t *testing.T) {
	for _, convert := range []any{
		Config.internal, GroupConfig.internal, Change.internal, (*Archive).internal, ArchiveTarget.internal,
		DataDirInfo.internal, dataDirInfoOf, statusOf, hostStatusOf, archiveRangeOf, replayResultOf, backupOf,
	} {
		f := reflect.ValueOf(convert)
		from, to := f.Type().In(0), f.Type().Out(0)
		source := structOf(from)
		for i := range source.NumField() {
			name := source.Field(i).Name
			if _, ok := structOf(to).FieldByName(name); !ok && source.PkgPath() == nodePackage {
				continue // it is for the server
			}
			in := reflect.New(source)
			fill(in.Elem().Field(i))
			if from.Kind() != reflect.Pointer {
				in = in.Elem()
			}
			out := reflect.Indirect(f.Call([]reflect.Value{in})[0])
			if set := setFields(out); !slices.Equal(set, []string{name}) {
				t.Errorf("%v.%s arrives in %v of %v", from, name, set, to)
			} else if !isFilled(out.FieldByName(name)) {
				t.Errorf("a part of %v.%s does not arrive in %v", from, name, to)
			}
		}
		for field := range structOf(to).Fields() {
			if _, ok := source.FieldByName(field.Name); !ok && source.PkgPath() == nodePackage {
				t.Errorf("nothing sets %v.%s", to, field.Name)
			}
		}
	}
}

var nodePackage = reflect.TypeFor[node.Config]().PkgPath()

func structOf(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

func setFields(v reflect.Value) (names []string) {
	for field, value := range v.Fields() {
		if !value.IsZero() {
			names = append(names, field.Name)
		}
	}
	return names
}

// isFilled reports whether every field of a struct of the API is set. Other values pass.
func isFilled(v reflect.Value) bool {
	if v.Kind() == reflect.Slice {
		v = v.Index(0)
	}
	isOwn := v.Kind() == reflect.Struct && v.Type().PkgPath() == reflect.TypeFor[Config]().PkgPath()
	return !isOwn || len(setFields(v)) == v.NumField()
}

// samples has a value of each interface type, and of structs without exported fields.
var samples = []any{
	time.Unix(1, 0), DirStore("archive"), vfs.OS(), slog.Default(), context.Canceled,
	&struct {
		net.ListenConfig
		net.Dialer
		trace.Tracer
		trace.Meter
	}{},
}

// fill sets v and its exported fields to values other than zero.
func fill(v reflect.Value) {
	isSample := func(s any) bool { return reflect.TypeOf(s).AssignableTo(v.Type()) }
	if i := slices.IndexFunc(samples, isSample); i >= 0 {
		v.Set(reflect.ValueOf(samples[i]))
		return
	}
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString("x")
	case reflect.Func:
		v.Set(reflect.MakeFunc(v.Type(), nil))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				fill(value)
			}
		}
	default:
		v.Set(reflect.ValueOf(1).Convert(v.Type()))
	}
}
