package e2e

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
)

// backupCommand runs "balsa backup", and expects an exit code and a text in its output.
func backupCommand(t *testing.T, code int, want string, args ...string) string {
	t.Helper()
	got := try(t, "", append([]string{"backup"}, args...)...)
	if got.code != code || !strings.Contains(got.out+got.err, want) {
		t.Fatalf("%v: %+v; want code %d and %q", args, got, code, want)
	}
	return got.out
}

// awaitListed waits until the archive can restore a revision.
func awaitListed(t *testing.T, url string, revision int64) {
	t.Helper()
	type point struct{ Revision int64 }
	for until := time.Now().Add(clitest.Timeout); ; time.Sleep(50 * time.Millisecond) {
		var list struct {
			Histories []struct{ Ranges []struct{ To point } }
		}
		got := try(t, "", "backup", "list", url, "-w", "json")
		if json.Unmarshal([]byte(got.out), &list) == nil && list.Histories[0].Ranges[0].To.Revision >= revision {
			return
		}
		if time.Now().After(until) {
			t.Fatalf("revision %d is not listed: %+v", revision, got)
		}
	}
}

// TestRestoreAboveABump: the first attempt was bumped far ahead of the clock, so only the archive knows its revisions.
func TestRestoreAboveABump(t *testing.T) {
	proctest.Require(t)
	t.Parallel()
	const bump int64 = 90_000_000_000_000
	url, c := filepath.Join(t.TempDir(), "archive"), newTestCluster(t)
	p := c.make("--backup-url", url)
	p.Args = append(p.Args, "--initial-advertise-peer-urls", p.Peer)
	c.start(p)
	p.awaitReady(t)
	var history string
	for _, flags := range [][]string{{"--bump-revision", fmt.Sprint(bump)}, nil} {
		p.at(t, "put", "k", "v")
		p.at(t, "backup", "now")
		if history == "" {
			history = strings.Fields(backupCommand(t, cli.ExitOK, "History ", "list", url))[1]
		}
		p.Kill()
		noError(t, os.RemoveAll(p.Dir))
		backupCommand(t, cli.ExitOK, "restored and verified",
			slices.Concat([]string{"restore", url, "--history", history}, flags, p.Args[1:])...)
		p.restart(t)
	}
	c.reconnect(t, p)
	if revision := hashKV(t, c.conns[0], 0).Header.Revision; revision <= bump {
		t.Errorf("the second attempt starts at revision %d", revision)
	}
}

func TestBackupCommands(t *testing.T) {
	proctest.Require(t)
	t.Parallel()
	url, c := filepath.Join(t.TempDir(), "archive"), newTestCluster(t)
	p := c.make("--backup-url", url)
	p.Args = append(p.Args, "--initial-advertise-peer-urls", p.Peer)
	c.start(p)
	p.awaitReady(t)
	awaitListed(t, url, 1)
	lease := strings.Fields(p.at(t, "lease", "grant", "600"))[1]
	for _, command := range []string{
		"user add alice:secret", "put a 1 --lease " + lease, "put b 2 --lease " + lease, "put c 3",
		"lease revoke " + lease, "put c 4",
	} {
		p.at(t, strings.Fields(command)...)
	}
	awaitListed(t, url, 6)
	listed := backupCommand(t, cli.ExitOK, "(current)\n  revisions 1 to 6,", "list", "file://"+url)
	newest := regexp.MustCompile(`Z to (\S+),`).FindStringSubmatch(listed)[1]
	for revision := int64(2); revision <= 6; revision++ {
		dir := t.TempDir()
		backupCommand(t, cli.ExitOK, fmt.Sprintf("state of revision %d at", revision), "restore", url,
			"--data-dir", dir, "--revision", fmt.Sprint(revision), "--bump-revision", "0")
		st := statusOf(t, dir)
		if st.HashKV != hashKV(t, c.conns[0], revision).Hash || st.Users != 1 || (st.Leases == 1) != (revision < 5) {
			t.Errorf("revision %d: %+v", revision, st)
		}
	}

	for bump, want := range map[string]bool{"0": false, "1000": true} {
		dir, store := t.TempDir(), memdisk.NewStore()
		backupCommand(t, cli.ExitOK, "", "restore", url, "--data-dir", dir, "--revision", "2", "--bump-revision", bump)
		_, err := balsa.LoadDataDir(balsa.Config{Dir: dir}, teststore.Volatile(store))
		noError(t, err)
		id := store.LeasesAfter(0, 1)[0].ID
		if isEnding := store.IsEnding(id); isEnding != want {
			t.Errorf("--bump-revision %s: the lease is ending: %v", bump, isEnding)
		}
	}

	member := func(name, port string, more ...string) []string {
		return append([]string{"restore", url, "--data-dir", t.TempDir(), "--name", name,
			"--initial-cluster", "a=http://127.0.0.1:1,b=http://127.0.0.1:2",
			"--initial-advertise-peer-urls", "http://127.0.0.1:" + port}, more...)
	}
	out := backupCommand(t, cli.ExitOK, "at revision 6, restored", member("a", "1", "--time", newest)...)
	pin := regexp.MustCompile(`with (--history .*) first.*(cluster \w+)`).FindStringSubmatch(out)
	backupCommand(t, cli.ExitOK, pin[2], member("b", "2", strings.Fields(pin[1])...)...)

	for flags, code := range map[string]int{
		"--revision 7": cli.ExitFailure, "--time 2001-01-01": cli.ExitFailure, "--history 12": cli.ExitFailure,
		"--revision 0": cli.ExitInput, "--time=": cli.ExitInput, "--revision 2 --index 2": cli.ExitInput,
	} {
		dir := filepath.Join(t.TempDir(), "new")
		backupCommand(t, code, "", append([]string{"restore", url, "--data-dir", dir}, strings.Fields(flags)...)...)
		if _, err := os.Stat(dir); err == nil {
			t.Errorf("%s left a directory", flags)
		}
	}

	p.at(t, "compaction", "5")
	backupCommand(t, cli.ExitOK, "same HashKV", "verify", url, "--revision", "5", "--endpoints", p.Client)
	backupCommand(t, cli.ExitFailure, "has compacted", "verify", url, "--revision", "2", "--endpoints", p.Client)
	other := c.bootstrap()
	other.at(t, "put", "a", "other")
	backupCommand(t, cli.ExitFailure, "HashKV mismatch", "verify", url, "--revision", "2", "--endpoints", other.Client)

	file := filepath.Join(t.TempDir(), "db")
	backupCommand(t, cli.ExitInput, "snapshot save", "save", file, "--endpoints", p.Client)
	p.at(t, "snapshot", "save", file)
	p.Kill()
	backupCommand(t, cli.ExitInput, "snapshot status", "status", file, "-w", "text")
	backupCommand(t, cli.ExitInput, "snapshot status", "verify", file)
	for _, source := range []string{file, p.Dir} {
		backupCommand(t, cli.ExitInput, "snapshot restore", "restore", source, "--data-dir", t.TempDir())
	}

	noError(t, filepath.WalkDir(url, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			err = os.Truncate(path, 9)
		}
		return err
	}))
	backupCommand(t, cli.ExitFailure, "checksum mismatch", "verify", url)
}

func TestBackupCommandsEncrypted(t *testing.T) {
	proctest.Require(t)
	t.Parallel()
	const ( // a test key: 32 bytes of 0x42
		identity  = "AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPQ4EGAEX"
		recipient = "age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj"
	)
	url, key, dir, c := t.TempDir(), filepath.Join(t.TempDir(), "key"), t.TempDir(), newTestCluster(t)
	noError(t, os.WriteFile(key, []byte(identity), 0o600))
	p := c.make("--backup-url", url, "--backup-recipients", recipient)
	p.Args = append(p.Args, "--initial-advertise-peer-urls", p.Peer)
	c.start(p)
	awaitListed(t, url, 1)
	backupCommand(t, cli.ExitOK, "only the checksums", "verify", url)
	backupCommand(t, cli.ExitInput, "--identity", "verify", url, "--endpoints", p.Client)
	backupCommand(t, cli.ExitOK, `"hash":`, "verify", url, "--identity", key, "-w", "json")
	backupCommand(t, cli.ExitInput, "--identity", "restore", url, "--data-dir", dir)
	backupCommand(t, cli.ExitOK, "restored", "restore", url, "--data-dir", dir, "--identity", key)
}
