//go:build unix

package serverlog

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
)

func TestRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "log")
		log, closeLog, err := Open(Streams{}, []string{path}, slog.LevelInfo, "json")
		if err != nil {
			t.Fatal(err)
		}
		defer closeLog()
		expect := func(step, file string, errs ...error) {
			t.Helper()
			log.Info(step)
			synctest.Wait()
			text, err := os.ReadFile(file)
			err = errors.Join(append(errs, err)...)
			if err != nil || !strings.Contains(string(text), step) || text[0] != '{' {
				t.Fatalf("%s: %s has %q: %v", step, file, text, err)
			}
		}
		expect("renamed", path+".1", os.Rename(path, path+".1"))
		ReopenAll()
		expect("signaled", path)
		expect("truncated", path, os.Truncate(path, 0))
		expect("blocked", path+".2", os.Rename(path, path+".2"), os.Mkdir(path, 0o700))
		ReopenAll()
		expect("signaled in vain", path+".2")
		expect("unblocked", path, os.Remove(path))
	})
}
