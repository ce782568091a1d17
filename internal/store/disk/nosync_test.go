package disk

import (
	"path/filepath"
	"testing"
)

// A closed file shows whether a sync reaches the operating system: only then does it fail.
func TestUnsafeNoFsync(t *testing.T) {
	for _, noFsync := range []bool{false, true} {
		dir := t.TempDir()
		f, err := openDataDir(Options{Dir: dir, UnsafeNoFsync: noFsync})
		if err != nil {
			t.Fatal(err)
		}
		defer f.close()
		if err := f.commit(); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"000001.sst", "000002.blob", "MANIFEST-000003"} {
			file, err := f.baseFS().Create(filepath.Join(dir, name), "")
			if err != nil {
				t.Fatal(err)
			}
			file.Close()
			if skipped := file.Sync() == nil; skipped != noFsync {
				t.Errorf("UnsafeNoFsync is %v, and the fsync of %s was skipped: %v", noFsync, name, skipped)
			}
		}
	}
}
