package host

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

// owners maps each type that holds a part's state to the part, with which the names of its files start.
var owners = map[reflect.Type]string{
	reflect.TypeFor[Shard]():            "shard",
	reflect.TypeFor[shardGroup]():       "shard",
	reflect.TypeFor[applierGroup]():     "applier",
	reflect.TypeFor[snapshotterGroup](): "snapshotter",
	reflect.TypeFor[Preparer]():         "preparer",
}

// fieldPaths adds the types that code in this package can reach from t, each with a path of fields.
func fieldPaths(t reflect.Type, path string, paths map[reflect.Type]string) {
	if paths[t] != "" {
		return
	}
	paths[t] = path
	switch t.Kind() {
	case reflect.Map:
		fieldPaths(t.Key(), path, paths)
		fallthrough
	case reflect.Pointer, reflect.Slice, reflect.Array:
		fieldPaths(t.Elem(), path, paths)
	case reflect.Struct:
		for f := range t.Fields() {
			if !strings.Contains(f.PkgPath, "/internal/host/") {
				fieldPaths(f.Type, path+"."+f.Name, paths)
			}
		}
	}
}

// TestPartsCannotReachEachOther: the compiler keeps the parts apart only as long as no field leads from one to another.
func TestPartsCannotReachEachOther(t *testing.T) {
	for from, part := range owners {
		paths := map[reflect.Type]string{}
		fieldPaths(from, from.Name(), paths)
		for to, other := range owners {
			if other != part && paths[to] != "" {
				t.Errorf("%s leads to the state of the %s: use its queue, or an interface", paths[to], other)
			}
		}
	}
}

// TestFileNamesSayWhoRunsThem checks the table in doc.go. run.go has the loops of all parts.
func TestFileNamesSayWhoRunsThem(t *testing.T) {
	files, _ := filepath.Glob("*.go")
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for state, part := range owners {
			hasMethod := regexp.MustCompile(`\nfunc \(\w+ \*` + state.Name() + `\)`).Match(text)
			if hasMethod && file != "run.go" && !strings.HasPrefix(file, part) {
				t.Errorf("%s has a method of %s: move it to a file whose name starts with %q", file, state.Name(), part)
			}
		}
	}
}
