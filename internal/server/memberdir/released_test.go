package memberdir

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

// TestReleasedWALOwner: a start overwrites an owner that it cannot read, so the fixtures' starts would not notice that.
func TestReleasedWALOwner(t *testing.T) {
	for _, r := range released.Since(t, "0.6.0") {
		work := r.Fixture(t, "wal-dir").Unpack(t)
		original := released.MemberDir(work)
		wal := filepath.Join(original, datadir.WALDir)
		relocateOwner(t, filepath.Join(wal, datadir.WALOwnerName), work)
		other := t.TempDir()
		if err := os.Symlink(wal, filepath.Join(other, datadir.WALDir)); err != nil {
			t.Fatal(err)
		}
		if err := CheckOwnWAL(original); err != nil {
			t.Errorf("%s: the owner may not use its WAL: %v", r.Name, err)
		}
		if err := CheckOwnWAL(other); err == nil {
			t.Errorf("%s: another member directory may use the WAL", r.Name)
		}
	}
}

// relocateOwner replaces the working directory of the recording, which no longer exists, in the owner's path.
func relocateOwner(t *testing.T, file, work string) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	dataDir := "/" + released.Subject + "/"
	_, rest, _ := strings.Cut(string(text), dataDir)
	if err := os.WriteFile(file, []byte(work+dataDir+rest), 0o600); err != nil {
		t.Fatal(err)
	}
}
