package settings

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
)

// FuzzConfigFile: any configuration file is either read, or rejected as invalid input.
func FuzzConfigFile(f *testing.F) {
	samples, err := filepath.Glob("../../e2e/testdata/settings/*.yml")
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
		a := clitest.NewApp(nil)
		r := load(a, NewServerCommand().Flags(), path)
		for _, err := range r.errs {
			var coded *cli.ExitError
			if !errors.As(err, &coded) || coded.Code != cli.ExitInput {
				t.Errorf("%v is not an input error", err)
			}
		}
	})
}
