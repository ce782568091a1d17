//go:build unix

package abspath

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestOf(t *testing.T) {
	root, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	err = errors.Join(os.MkdirAll(root+"/releases/5", 0o700), os.Symlink("releases/5", root+"/current"),
		os.Symlink(root+"/releases", root+"/releases/5/up"))
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(root + "/current")
	for name, want := range map[string]string{
		"":              "",
		"/a/../b":       "/a/../b",
		"./data/":       root + "/releases/5/data",
		"../data":       root + "/releases/data",
		"up/../current": "up/../current",
	} {
		if got := Of(name); got != want {
			t.Errorf("Of(%q) = %q, want %q", name, got, want)
		}
	}
}
