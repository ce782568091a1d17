package memberdir

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

// scenario is an operation on some files. Its paths are relative to a temporary root, and data is the data directory.
type scenario struct {
	wal string // --wal-dir
	// given creates the files: "NAME", "DIR/", "LINK -> TARGET", "DIR is INCARNATION" and "WAL of MEMBER-DIR".
	given []string
	// want has the outcome: "NAME", "DIR/", "no NAME", "FROM => TO", "LINK -> TEXT" and "WAL of MEMBER-DIR". Any other
	// file that is given by name must stay where it is. The time in the name of a directory for old files is left out.
	want []string
	// tidied is more of the outcome, which the operation may leave out after a failure.
	tidied []string
	// fails is a part of the error, if the operation must be rejected.
	fails string
	// mayGiveUp means that the operation may do nothing after a failure, and leave it to the next start.
	mayGiveUp bool
}

// checkScenarios runs each scenario without a fault, and then with each call of the file system failing. The operation
// must report that failure, or have the same outcome. After a failure, it must reach that outcome when it is repeated.
func checkScenarios(t *testing.T, do func(Dirs) error, all map[string]scenario) {
	for name, s := range all {
		t.Run(name, func(t *testing.T) {
			counter := &failingFS{FS: files}
			s.run(t, do, counter)
			for at := 1; at <= counter.calls && !t.Failed(); at++ {
				s.run(t, do, &failingFS{FS: files, at: at})
			}
		})
	}
}

func (s scenario) run(t *testing.T, do func(Dirs) error, fsys *failingFS) {
	root, err := os.MkdirTemp("", "memberdir")
	check(t, err)
	defer os.RemoveAll(root)
	for _, line := range s.given {
		create(t, root, line)
	}
	d := Dirs{FS: fsys, Data: path.Join(root, "data")}
	if s.wal != "" {
		d.WAL = path.Join(root, s.wal)
	}
	err = do(d)
	if (err != nil || s.mayGiveUp) && fsys.failed != "" {
		d.FS = files
		err = do(d)
	}
	if (err != nil) != (s.fails != "") || err != nil && !strings.Contains(err.Error(), s.fails) {
		t.Fatalf("with a failure of %q: got the error %v, want %q", fsys.failed, err, s.fails)
	}
	if fsys.failed == "" {
		s.want = slices.Concat(s.want, s.tidied)
	}
	got := readTree(t, root)
	if unmet := s.unmet(got); len(unmet) > 0 {
		t.Fatalf("with a failure of %q: want %q, got %q", fsys.failed, unmet, got)
	}
}

func create(t *testing.T, root, line string) {
	f := strings.Fields(line)
	name := path.Join(root, strings.Replace(f[0], "snap-1", snapshotName, 1))
	check(t, os.MkdirAll(path.Dir(name), 0o700))
	switch {
	case strings.HasSuffix(line, "/"):
		check(t, os.MkdirAll(name, 0o700))
	case len(f) == 1:
		check(t, os.WriteFile(name, []byte(line), 0o600))
	case f[1] == "->":
		check(t, os.Symlink(path.Join(root, f[2]), name))
	case f[1] == "of":
		check(t, os.WriteFile(path.Join(name, datadir.WALOwnerName), []byte(path.Join(root, f[2])+"\n"), 0o600))
	default:
		incarnation, err := strconv.ParseUint(f[2], 10, 64)
		check(t, err)
		putMember(t, files, name, incarnation)
	}
}

var replacedName = regexp.MustCompile(datadir.ReplacedPrefix + `[-.0-9]+`)

// readTree returns the start of each file, and the text of each link. It follows no link.
func readTree(t *testing.T, root string) map[string]string {
	tree := map[string]string{}
	check(t, fs.WalkDir(os.DirFS(root), ".", func(name string, e fs.DirEntry, err error) error {
		content := "/"
		switch {
		case err != nil:
		case e.Type() == fs.ModeSymlink:
			content, err = os.Readlink(path.Join(root, name))
		case !e.IsDir():
			var b []byte
			b, err = os.ReadFile(path.Join(root, name))
			content, _, _ = strings.Cut(string(b), "\n")
		}
		name = strings.Replace(name, snapshotName, "snap-1", 1)
		tree[replacedName.ReplaceAllString(name, "replaced")] = strings.TrimPrefix(content, root)
		return err
	}))
	return tree
}

func (s scenario) unmet(tree map[string]string) (unmet []string) {
	want := map[string]bool{}
	for _, line := range s.given {
		if !strings.Contains(line, " ") && !strings.HasSuffix(line, "/") {
			want[line+" => "+line] = true
		}
	}
	for _, line := range s.want {
		f := strings.Fields(strings.TrimPrefix(line, "no "))
		delete(want, f[0]+" => "+f[0])
		want[line] = true
	}
	for line := range want {
		if !holds(tree, strings.Fields(line)) {
			unmet = append(unmet, line)
		}
	}
	return unmet
}

func holds(tree map[string]string, f []string) bool {
	has := func(name string) bool { _, ok := tree[name]; return ok }
	switch {
	case strings.HasSuffix(f[0], "/"):
		return tree[path.Clean(f[0])] == "/"
	case len(f) == 1:
		return has(f[0])
	case f[0] == "no":
		return !has(f[1])
	case f[1] == "->":
		return tree[f[0]] == f[2]
	case f[1] == "of":
		return tree[path.Join(f[0], datadir.WALOwnerName)] == "/"+f[2]
	}
	return tree[f[2]] == f[0] && (f[0] == f[2] || !has(f[0]))
}

// failingFS fails one call. Unlike after a kill, the caller could go on, and take the later steps without that one.
type failingFS struct {
	vfs.FS
	calls, at int
	failed    string
}

func (f *failingFS) try(operation, name string, do func(string) error) error {
	if f.calls++; f.calls == f.at {
		f.failed = operation + " " + name
		return errors.New("injected")
	}
	return do(name)
}

func (f *failingFS) Remove(name string) error  { return f.try("Remove", name, f.FS.Remove) }
func (f *failingFS) MkdirAll(dir string) error { return f.try("MkdirAll", dir, f.FS.MkdirAll) }
func (f *failingFS) SyncDir(dir string) error  { return f.try("SyncDir", dir, f.FS.SyncDir) }

func (f *failingFS) Rename(from, to string) error {
	return f.try("Rename", from, func(string) error { return f.FS.Rename(from, to) })
}

func (f *failingFS) Create(name string) (file vfs.File, err error) {
	err = f.try("Create", name, func(string) error { file, err = f.FS.Create(name); return err })
	return file, err
}

func (f *failingFS) Lock(name string) (lock io.Closer, err error) {
	err = f.try("Lock", name, func(string) error { lock, err = f.FS.Lock(name); return err })
	return lock, err
}

func (f *failingFS) List(dir string) (names []string, err error) {
	if isCalledBy("datadir.IsPresent", "datadir.findPlaceholder") { // they take a failure for an absence
		return f.FS.List(dir)
	}
	err = f.try("List", dir, func(string) error { names, err = f.FS.List(dir); return err })
	return names, err
}

func isCalledBy(functions ...string) bool {
	callers := make([]uintptr, 8)
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers)])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if slices.Contains(functions, path.Base(frame.Function)) {
			return true
		}
	}
	return false
}
