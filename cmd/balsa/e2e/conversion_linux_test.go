package e2e

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// TestConversionChecksDiskSpace: the latest release leaves 8 MiB of keys on a disk with a reserve of 32 MiB. A start
// that has to build the store is rejected with 44 MiB free, and succeeds with 52 MiB.
func TestConversionChecksDiskSpace(t *testing.T) {
	long.Test(t)
	if !ownMounts(t) {
		return
	}
	old, today := released.BuildLatest(t, "./cmd/balsa"), binary(t)
	for name, test := range map[string]struct {
		store                  string
		isRestored, isRejected bool
	}{
		"memory": {"memory", false, true}, "restored": {"memory", true, true},
		"disk": {"disk", false, false},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			smallDisk(t, dir, 256)
			n := newTestClusterIn(t, dir, old)
			p := n.make("--store", test.store)
			p.Args = append(p.Args, "--initial-advertise-peer-urls", p.Peer)
			n.start(p)
			p.awaitReady(t)
			n.putLarge(8, 0)
			want := hashKV(t, n.conn(0), 0).Hash
			noError(t, p.Stop())
			if test.isRestored {
				source := p.Dir + ".source"
				noError(t, os.Rename(p.Dir, source))
				out, err := exec.Command(old, "snapshot", "restore", source, "--data-dir", p.Dir, "--name", p.Name,
					"--initial-advertise-peer-urls", p.Peer, "--store", "memory", "--bump-revision", "0",
				).CombinedOutput()
				if err != nil {
					t.Fatalf("%v: %s", err, out)
				}
			}
			serve := func(program string) {
				t.Helper()
				p.Binary = program
				p.start(t)
				p.awaitReady(t)
				if got := hashKV(t, dialProcess(t, p), 0).Hash; got != want {
					t.Errorf("%s has the hash %d, want %d", program, got, want)
				}
				noError(t, p.Stop())
			}
			leaveFree(t, dir, 44<<20)
			if test.isRejected {
				before := readFiles(t, p.Dir)
				got := try(t, "", p.Args...)
				names := regexp.MustCompile(`needs 49 MiB of free disk space, and there are 4[34] MiB: free some`)
				if got.code != cli.ExitInput || !names.MatchString(got.err) {
					t.Errorf("without the space: %+v", got)
				}
				after := readFiles(t, p.Dir)
				delete(after, filepath.Join(p.Dir, "member/lock")) // a restore leaves none
				if delete(before, filepath.Join(p.Dir, "member/lock")); !maps.Equal(before, after) {
					t.Errorf("the rejected start has changed %v to %v", slices.Sorted(maps.Keys(before)),
						slices.Sorted(maps.Keys(after)))
				}
				serve(old)
				leaveFree(t, dir, 52<<20)
			}
			serve(today)
			noError(t, os.RemoveAll(filepath.Join(p.Dir, "member/store"))) // a rebuild is no conversion
			leaveFree(t, dir, 44<<20)
			serve(today)
		})
	}
}

// leaveFree fills a disk up to its last bytes.
func leaveFree(t *testing.T, dir string, bytes int64) {
	t.Helper()
	filler := filepath.Join(dir, "filler")
	noError(t, os.RemoveAll(filler))
	var disk syscall.Statfs_t
	noError(t, syscall.Statfs(dir, &disk))
	noError(t, os.WriteFile(filler, make([]byte, int64(disk.Bavail)*int64(disk.Bsize)-bytes), 0o600))
}
