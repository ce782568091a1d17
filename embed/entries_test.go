package embed

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

const garbage = "This is not what the member has written."

// corruptEntry overwrites the files at and below a path. It creates one if there is none.
func corruptEntry(t *testing.T, path string) {
	err := filepath.WalkDir(path, func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		return os.WriteFile(name, []byte(garbage), 0o600)
	})
	if !errors.Is(err, fs.ErrNotExist) {
		noError(t, err)
		return
	}
	if datadir.IsForeign(path, "not a generated name") { // it is a subdirectory
		path = filepath.Join(path, "0000000000000001")
	}
	noError(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(garbage), 0o600)))
}

// startError starts a member, which must have its key if it becomes ready.
func startError(t *testing.T, c Config) error {
	s, err := Start(bounded(t), c)
	if err != nil {
		return err
	}
	defer s.Close()
	select {
	case <-s.Ready():
		member{s, t, connect(t, "passthrough:in-process", grpc.WithContextDialer(s.Dial))}.mustHave("key")
	case err = <-s.Err():
	case <-time.After(timeout):
		t.Fatal("the member has neither become ready nor failed")
	}
	return err
}

// TestCorruptEntries compares the table of a member directory with the starts of a sole member.
func TestCorruptEntries(t *testing.T) {
	long.Test(t)
	healthy := single(t)
	m := run(t, healthy)[0]
	m.put("key")
	noError(t, m.Close())
	names, err := datadir.List(vfs.OS(), datadir.Nested(healthy.Settings["data-dir"]))
	noError(t, err)
	for _, name := range names {
		if !slices.ContainsFunc(datadir.Table(), func(e datadir.Entry) bool { return e.Name == name }) {
			t.Errorf("%s is a new entry of a member directory: add a field to Facts instead", name)
		}
	}
	copyOf := func(t *testing.T) (Config, string) {
		c := single(t)
		noError(t, os.CopyFS(c.Settings["data-dir"], os.DirFS(healthy.Settings["data-dir"])))
		return c, datadir.Nested(c.Settings["data-dir"])
	}
	for _, e := range datadir.Table() {
		if e.Replaced == datadir.Used || e.Name == datadir.Restore.Work { // these show an interrupted operation
			continue
		}
		t.Run(e.Name, func(t *testing.T) {
			c, dir := copyOf(t)
			corruptEntry(t, filepath.Join(dir, e.Name))
			if e.Mirror != datadir.NoMirror {
				corruptEntry(t, filepath.Join(dir, datadir.MirrorDir, e.Name))
				corruptEntry(t, filepath.Join(dir, e.Name+".copy"))
			}
			isNeeded := e.IfCorrupt == datadir.FatalIfNeeded && e.Name != datadir.AppliedPlanName
			mustFail := e.IfCorrupt == datadir.Fatal || isNeeded
			// A sole member has no peer from which to repair its data.
			mayFail := mustFail || e.IfCorrupt == datadir.Repaired && e.Replaced == datadir.Discardable
			if err := startError(t, c); err == nil && mustFail || err != nil && !mayFail {
				t.Errorf("the start returns %v", err)
			}
		})
		if e.Mirror == datadir.NoMirror || !slices.Contains(names, e.Name) {
			continue
		}
		t.Run(e.Name+" with a valid copy", func(t *testing.T) {
			c, dir := copyOf(t)
			corruptEntry(t, filepath.Join(dir, e.Name))
			noError(t, startError(t, c))
			if content, err := os.ReadFile(filepath.Join(dir, e.Name)); err != nil || string(content) == garbage {
				t.Errorf("it was not repaired: %v", err)
			}
		})
	}
}
