package offline

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/readfaults"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/nosyncfs"
	"github.com/balsa-raft/balsa/vfs"
)

// withFiles runs do with another file system for all changes, and for the listings that precede them.
func withFiles(fsys vfs.FS, do func() error) error {
	oldWritable, oldReadOnly := writable, readOnly
	defer func() { writable, readOnly = oldWritable, oldReadOnly }()
	writable = noLockFS{fsys}
	readOnly = readOnlyFS{writable}
	return do()
}

// TestFailedReadsOfARecovery fails each read of an apply, and of its abort. Together they must change nothing.
func TestFailedReadsOfARecovery(t *testing.T) {
	long.Test(t)
	dir, _ := fixture(t, true)
	check(os.Mkdir(filepath.Join(dir, datadir.TimelineName), 0o700))
	check(os.WriteFile(filepath.Join(dir, datadir.TimelineName, "notes"), []byte("an operator's"), 0o600))
	d, files := openCopy(t, dir), nosyncfs.OS()
	before, p := filesOf(d.path), planFor(d, "2")
	roles["rejoining"](p)
	// The copy of the old store that Apply reads would take most of the time.
	apply := func() error {
		if err := d.finishInterrupted(p); err != nil {
			return err
		}
		if err := d.build(t.Context(), p, 1, nil, ApplyOptions{}); err != nil {
			return err
		}
		return swap{d, p}.start()
	}
	for fsys := range readfaults.Each(files) {
		err := withFiles(fsys, apply)
		t.Log(fsys, err)
		check(withFiles(files, func() error { return abort(d, p) }))
		expectFiles(t, d.path, before)
	}
	for fsys := range readfaults.Each(files) {
		check(withFiles(files, apply))
		if withFiles(fsys, func() error { return abort(d, p) }) != nil {
			check(withFiles(files, func() error { return abort(d, p) }))
		}
		t.Log(fsys)
		expectFiles(t, d.path, before)
	}
}

// TestFailedReadAbortsNoStartedCluster: the abort would delete its writes.
func TestFailedReadAbortsNoStartedCluster(t *testing.T) {
	dir, _ := fixture(t, true)
	d := openCopy(t, dir)
	for name, assign := range roles {
		p := planFor(d, "2")
		assign(p)
		for fsys := range readfaults.Each(nosyncfs.OS()) {
			_ = withFiles(fsys, func() error {
				if !d.mayHaveWrites(p, 1) {
					t.Errorf("%s: %v: the member counts as without writes", name, fsys)
				}
				return nil
			})
		}
	}
}
