package loader

import (
	"slices"
	"strings"
	"testing"
)

func TestUnsafeNoFsync(t *testing.T) {
	for _, c := range []struct {
		args, environ, file string
		want                bool
	}{
		{"", "", "", false},
		{"--unsafe-no-fsync", "", "", true},
		{"--unsafe-no-fsync=true", "", "", true},
		{"--unsafe-no-fsync=false", "", "", false},
		{"", "ETCD_UNSAFE_NO_FSYNC=1", "", true},
		{"", "", "unsafe-no-fsync: true\n", true},
		{"", "ETCD_UNSAFE_NO_FSYNC=true", "name: a\n", false}, // etcd ignores variables if there is a file
	} {
		s, warnings, err := read(t, strings.Fields(c.args), strings.Fields(c.environ), c.file)
		if err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		warned := slices.ContainsFunc(warnings, func(w string) bool { return strings.HasPrefix(w, "UNSAFE: ") })
		if s.UnsafeNoFsync != c.want || warned != c.want {
			t.Errorf("%+v: UnsafeNoFsync is %v, with warnings %q", c, s.UnsafeNoFsync, warnings)
		}
	}
}
