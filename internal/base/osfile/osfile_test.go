package osfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"testing/fstest"

	"github.com/balsa-raft/balsa/internal/base/oserr"
)

// tree creates files that contain their own names, and returns a function that gives the full path of a name.
func tree(t *testing.T, names ...string) func(string) string {
	files := fstest.MapFS{}
	for _, name := range names {
		files[name] = &fstest.MapFile{Data: []byte(name)}
	}
	dir := t.TempDir()
	must(t, os.CopyFS(dir, files))
	return func(name string) string { return filepath.Join(dir, name) }
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func wantContent(t *testing.T, name, want string) {
	t.Helper()
	if got, err := os.ReadFile(name); err != nil || string(got) != want {
		t.Errorf("%s has %q, %v; want %q", name, got, err, want)
	}
}

// TestErrors: a start decides by these errors whether a directory is new.
func TestErrors(t *testing.T) {
	at := tree(t, "file", "dir/inside", "other/inside")
	for name, test := range map[string]struct{ got, want error }{
		"list a file":                  {errorOf(ReadDir(at("file"))), oserr.NotDir},
		"list below a file":            {errorOf(ReadDir(at("file/a/b"))), oserr.NotDir},
		"list a missing directory":     {errorOf(ReadDir(at("missing/a"))), fs.ErrNotExist},
		"open below a file":            {errorOf(Open(at("file/a"))), oserr.NotDir},
		"open in a missing directory":  {errorOf(Open(at("missing/a"))), fs.ErrNotExist},
		"open a directory":             {errorOf(Open(at("dir"))), syscall.EISDIR},
		"create over a directory":      {errorOf(Create(at("dir"))), fs.ErrExist},
		"rename over a directory":      {Rename(at("dir"), at("other")), fs.ErrExist},
		"rename a directory to a file": {Rename(at("dir"), at("file")), oserr.NotDir},
		"remove a full directory":      {Remove(at("dir")), fs.ErrExist},
		"remove a missing file":        {Remove(at("missing")), fs.ErrNotExist},
	} {
		saysMissing := errors.Is(test.got, fs.ErrNotExist)
		if !errors.Is(test.got, test.want) || saysMissing != (test.want == fs.ErrNotExist) {
			t.Errorf("%s: got %v, want %v", name, test.got, test.want)
		}
	}
	wantContent(t, at("file"), "file")
	wantContent(t, at("dir/inside"), "dir/inside")
}

func TestReplaceOpenFile(t *testing.T) {
	if runtime.GOOS == "windows" && os.Getenv("WINEPREFIX") != "" {
		t.Skip("Wine 8 lacks the POSIX semantics of NTFS")
	}
	at := tree(t, "old", "new")
	old, err := Open(at("old"))
	must(t, err)
	defer old.Close()
	must(t, Rename(at("new"), at("old")))
	wantContent(t, at("old"), "new")
}

func TestRemoveAll(t *testing.T) {
	at := tree(t, "dir/a", "dir/sub/b", "dir/read-only", "outside/kept")
	must(t, os.Chmod(at("dir/read-only"), 0o400))
	if err := os.Symlink(at("outside"), at("dir/link")); err != nil {
		t.Log(err) // Windows needs a privilege for that
	}
	must(t, RemoveAll(at("dir")))
	must(t, RemoveAll(at("dir")))
	if _, err := os.Lstat(at("dir")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the directory is left: %v", err)
	}
	wantContent(t, at("outside/kept"), "outside/kept")
}

func TestCreateUnnamed(t *testing.T) {
	dir := t.TempDir()
	f, err := CreateUnnamed(dir, "temp-")
	must(t, err)
	defer f.Close()
	must(t, errorOf(f.WriteString("text")))
	if entries, err := ReadDir(dir); err != nil || len(entries) > 0 {
		t.Errorf("the directory has %v, %v", entries, err)
	}
}

func TestTruncateFileForAppending(t *testing.T) {
	at := tree(t, "audit.log")
	f, err := OpenFile(at("audit.log"), os.O_RDWR|os.O_APPEND)
	must(t, err)
	defer f.Close()
	must(t, Truncate(f, 5))
	wantContent(t, at("audit.log"), "audit")
}
