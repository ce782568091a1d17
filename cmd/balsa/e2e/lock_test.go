package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// keys returns the keys with a prefix, in order of creation.
func (d *devProcess) keys(prefix string) []string {
	d.t.Helper()
	got := try(d.t, "", "get", prefix, "--prefix", "--keys-only", "--sort-by", "create", "--endpoints", d.endpoints())
	if got.code != cli.ExitOK {
		d.t.Fatalf("%+v", got)
	}
	return strings.Fields(got.out)
}

func TestLocks(t *testing.T) {
	proctest.Require(t)
	t.Parallel()
	d := startDev(t, filepath.Join(t.TempDir(), "data"), 1, nil, "--nodes", "1")

	t.Run("one at a time", func(t *testing.T) {
		var wait sync.WaitGroup
		held := filepath.Join(t.TempDir(), "held")
		for range 6 {
			wait.Go(func() { // mkdir fails if another command holds the lock
				got := try(t, "", "lock", "one", "--endpoints", d.endpoints(), "--", "sh", "-c",
					"mkdir "+held+" && sleep 0.05 && rmdir "+held)
				if got.code != cli.ExitOK || got.err != "" {
					t.Errorf("%+v", got)
				}
			})
		}
		wait.Wait()
		if left := d.keys("one/"); len(left) > 0 {
			t.Errorf("left behind: %q", left)
		}
	})

	t.Run("the command's exit code", func(t *testing.T) {
		for _, test := range []struct {
			script string
			code   int
		}{{"exit 7", 7}, {"kill -9 $$", 128 + 9}, {`test "$ETCD_LOCK_KEY" && test "$ETCD_LOCK_REV" -gt 1`,
			cli.ExitOK}} {
			got := try(t, "", "lock", "code", "--endpoints", d.endpoints(), "--", "sh", "-c", test.script)
			if got.code != test.code || got.err != "" {
				t.Errorf("%s: %+v", test.script, got)
			}
		}
	})

	t.Run("background work continues", func(t *testing.T) {
		dir := t.TempDir()
		script := `cd "$0"; (until [ -e released ] || [ ! -d "$0" ]; do sleep 0.05; done; touch done) >/dev/null 2>&1 &`
		got := try(t, "", "lock", "left", "--endpoints", d.endpoints(), "--", "sh", "-c", script, dir)
		if got.code != cli.ExitOK || got.err != "" {
			t.Errorf("%+v", got)
		}
		if err := os.WriteFile(filepath.Join(dir, "released"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		await(t, "the background work", func() bool {
			_, err := os.Stat(filepath.Join(dir, "done"))
			return err == nil
		})
	})

	t.Run("who is interrupted makes way", func(t *testing.T) {
		holds := startSession(t, d, "lock", "way")
		await(t, "the lock", func() bool { return strings.HasPrefix(holds.out.String(), "way/") })
		var waiting []*session
		for i := range 2 {
			waiting = append(waiting, startSession(t, d, "lock", "way"))
			await(t, "a new key in the queue", func() bool { return len(d.keys("way/")) == i+2 })
		}
		waiting[0].interrupt()
		if code := waiting[0].end(t); code != cli.ExitFailure || !strings.Contains(waiting[0].err.String(),
			"interrupted") {
			t.Errorf("code %d: %s", code, waiting[0].err)
		}
		if queue := d.keys("way/"); len(queue) != 2 || waiting[1].out.String() != "" {
			t.Errorf("the queue is %q, and the last one there wrote %q", queue, waiting[1].out)
		}
		holds.interrupt()
		if code := holds.end(t); code != cli.ExitOK || holds.err.String() != "" {
			t.Errorf("code %d: %s", code, holds.err)
		}
		await(t, "the next one to have the lock",
			func() bool { return strings.HasPrefix(waiting[1].out.String(), "way/") })
	})

	t.Run("elections", func(t *testing.T) {
		listens := startSession(t, d, "elect", "--listen", "e")
		first := startSession(t, d, "elect", "e", "a")
		await(t, "the first leader", func() bool { return strings.HasSuffix(listens.out.String(), "\na\n") })
		second := startSession(t, d, "elect", "e", "b")
		await(t, "a candidate", func() bool { return len(d.keys("e/")) == 2 })
		if second.out.String() != "" {
			t.Errorf("two lead: %q, %q", first.out, second.out)
		}
		first.interrupt()
		await(t, "the second leader", func() bool { return strings.HasSuffix(listens.out.String(), "\nb\n") })
		await(t, "its word", func() bool { return second.out.String() != "" })
		if elected := first.out.String() + second.out.String(); elected != listens.out.String() {
			t.Errorf("leaders: %q, observed: %q", elected, listens.out)
		}
		listens.interrupt()
		if code := listens.end(t); code != cli.ExitOK || listens.err.String() != "" {
			t.Errorf("code %d: %s", code, listens.err)
		}
	})

	t.Run("no lease is left", func(t *testing.T) {
		await(t, "all leases to be released", func() bool {
			return try(t, "", "lease", "list", "--endpoints", d.endpoints()).out == "found 0 leases\n"
		})
	})
}

// TestLockLost: a command is stopped once another client may have acquired its lock.
func TestLockLost(t *testing.T) {
	long.Test(t)
	t.Parallel()
	d := startDev(t, filepath.Join(t.TempDir(), "data"), 1, nil, "--nodes", "1")
	s := startSession(t, d, "lock", "l", "--ttl", "2", "--command-timeout", "1s", "--", "sh", "-c",
		"echo begun; exec sleep 60")
	await(t, "the command to run", func() bool { return s.out.String() == "begun\n" })
	d.stop()
	start := time.Now()
	if code := s.end(t); code != cli.ExitFailure || !strings.Contains(s.err.String(), "the lock is lost") ||
		time.Since(start) > 20*time.Second {
		t.Errorf("after %v code %d: %s", time.Since(start), code, s.err)
	}
}

// TestLockKeyDeleted: the next client gets the lock then, although the lease is still renewed.
func TestLockKeyDeleted(t *testing.T) {
	proctest.Require(t)
	t.Parallel()
	d := startDev(t, filepath.Join(t.TempDir(), "data"), 1, nil, "--nodes", "1")
	for _, args := range [][]string{
		{"lock", "l", "--", "sh", "-c", "sh -c 'echo begun; exec sleep 60'; echo finished"}, {"lock", "l"},
		{"elect", "l", "me"},
	} {
		s := startSession(t, d, args...)
		await(t, "the lock", func() bool { return s.out.String() != "" })
		if got := try(t, "", "del", "--prefix", "l/", "--endpoints", d.endpoints()); got.out != "1\n" {
			t.Fatalf("%+v", got)
		}
		code := s.end(t)
		if code != cli.ExitFailure || !strings.Contains(s.err.String(), "the key was deleted") ||
			strings.Contains(s.out.String(), "finished") {
			t.Errorf("%q: code %d: %s%s", args, code, s.out, s.err)
		}
	}
}
