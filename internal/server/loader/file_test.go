package loader

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/internal/base/condition"
)

// FuzzConfigFile: any configuration file is either read, or rejected as invalid input.
func FuzzConfigFile(f *testing.F) {
	samples, err := filepath.Glob("../../../cmd/balsa/e2e/testdata/settings/*.yml")
	if err != nil {
		f.Fatal(err)
	}
	for _, name := range append(samples, "testdata/etcd.conf.yml") {
		text, err := os.ReadFile(name)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	f.Add([]byte("socket-options: &a {b: *a}"))
	f.Add([]byte("? [a, b]\n: c\n--- x"))
	path := filepath.Join(f.TempDir(), "f.yml")
	f.Fuzz(func(t *testing.T, text []byte) {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		r := load(Input{Flags: map[string]string{"config-file": path}})
		for _, err := range r.errs {
			if condition.Of(err) != condition.Invalid {
				t.Errorf("%v is not an input error", err)
			}
		}
	})
}
