package loader

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// TestWALWithoutItsMember: an automatic restore or a join would otherwise begin beside the newest writes.
func TestWALWithoutItsMember(t *testing.T) {
	c := &Server{Settings: settings.Settings{WALDir: t.TempDir()}}
	c.Dir = t.TempDir()
	if err := os.WriteFile(filepath.Join(c.WALDir, "wal-1"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if s, err := c.Place.InspectFor(&c.Settings); s.Kind != datadir.Unidentified {
		t.Errorf("got %s, %v", s.Kind, err)
	}
}

func TestCheckWALDir(t *testing.T) {
	data := t.TempDir()
	err := errors.Join(os.Mkdir(data+"/member", 0o700), os.Mkdir(data+"/wal", 0o700),
		os.Symlink("../wal", data+"/member/wal"))
	if err != nil {
		t.Fatal(err)
	}
	for name, isValid := range map[string]bool{
		"../other": true, "wal": true, "member/wal/": true,
		".": false, "member": false, "member/store": false, "member/wal/inner": false,
	} {
		c := &Server{Settings: settings.Settings{WALDir: data + "/" + name}}
		c.Dir = data
		if err := c.checkWALDir("--wal-dir"); (err == nil) != isValid {
			t.Errorf("%s: got the error %v", name, err)
		}
	}
}
