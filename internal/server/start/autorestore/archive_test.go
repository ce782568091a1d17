package autorestore

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/archive/archiveurl"
)

func TestCheckEmpty(t *testing.T) {
	root := t.TempDir()
	check(t, os.MkdirAll(filepath.Join(root, "empty", "lost+found"), 0o700))
	check(t, os.Mkdir(filepath.Join(root, "unreadable"), 0o700))
	check(t, os.Symlink("full", filepath.Join(root, "unreadable", "full")))
	check(t, os.Symlink(filepath.Join(root, "unmounted"), filepath.Join(root, "dangling")))
	for name, isEmpty := range map[string]bool{
		"empty": true, "new": true, "new/too": false, "unreadable": false, "dangling": false, "dangling/below": false,
	} {
		url := filepath.Join(root, name)
		a, err := archiveurl.Open(url, archiveurl.Options{})
		check(t, err)
		err = CheckEmpty(t.Context(), a, url)
		if (err == nil) != isEmpty || err != nil && !strings.Contains(err.Error(), url) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
