package archive

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// countedDir counts how often the directory with the log is read.
type countedDir struct {
	*objstore.Dir
	logListings atomic.Int64
}

func (d *countedDir) List(ctx context.Context, q objstore.Query) (objstore.Page, error) {
	if strings.HasPrefix(q.Dir, logsDir) {
		d.logListings.Add(1)
	}
	return d.Dir.List(ctx, q)
}

func withDirectory(t *testing.T, test func(t *testing.T, c *cluster, root string)) {
	root := t.TempDir()
	withCluster(t, func(t *testing.T, c *cluster) {
		c.dir = &countedDir{Dir: objstore.NewDir(root)}
		c.start()
		test(t, c, root)
	})
}

// TestLogDirectoryIsRarelyListed: each listing reads all names, and a week of log has 302,400.
func TestLogDirectoryIsRarelyListed(t *testing.T) {
	withDirectory(t, func(t *testing.T, c *cluster, _ string) {
		c.write(60)
		c.dir.logListings.Store(0)
		c.write(4 * 60)
		if n := c.dir.logListings.Load(); n > 2 {
			t.Errorf("the log was listed %d times in four minutes, want once per check of the leader", n)
		}
		c.expectHealthy()
	})
}

// TestDamageInADirectoryIsFound has the times of docs/internals/data-integrity.md. The log has 400 segments. A bucket
// would be listed only at every fourth check, and one check scrubs only 256 objects.
func TestDamageInADirectoryIsFound(t *testing.T) {
	long.Sweep(t)
	const check = 2 * time.Minute
	tests := []struct {
		name   string
		damage func(path string) error
		within time.Duration
	}{
		{"deleted", os.Remove, check},
		{"changed", func(path string) error { return os.WriteFile(path, []byte("garbage"), 0o600) }, check},
		{"silent", corruptSilently, 2 * check},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withDirectory(t, func(t *testing.T, c *cluster, root string) {
				c.write(800)
				segments, _ := filepath.Glob(filepath.Join(root, logsDir, "*", "*"))
				if err := test.damage(segments[390]); err != nil {
					t.Fatal(err)
				}
				if _, err := c.restore(Target{}); err == nil {
					t.Fatalf("%s is not needed", segments[390])
				}
				c.wait(test.within)
				c.expectHealthy()
			})
		})
	}
}

// TestOversizedObject: it is corrupt, and not an outage. So the leader replaces it with a new full backup.
func TestOversizedObject(t *testing.T) {
	withDirectory(t, func(t *testing.T, c *cluster, root string) {
		c.write(6)
		segments, _ := filepath.Glob(filepath.Join(root, logsDir, "*", "*"))
		if err := os.Truncate(segments[0], objstore.ObjectBytesMax+1); err != nil {
			t.Fatal(err)
		}
		_, err := c.restore(Target{})
		if !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "more than 80 MiB") {
			t.Errorf("the restore returns %v", err)
		}
		c.wait(3 * time.Minute)
		c.expectHealthy()
	})
}

// corruptSilently flips a bit, and keeps the file's size and modification time.
func corruptSilently(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	data[len(data)-1] ^= 1
	if err := os.WriteFile(path, data, 0o600); err != nil {
		return err
	}
	return os.Chtimes(path, info.ModTime(), info.ModTime())
}
