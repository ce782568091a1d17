package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// backedUpCluster is a cluster with --backup-auto-restore.
type backedUpCluster struct {
	*testCluster
	login []string // flags for client commands
}

func newBackedUpCluster(t *testing.T, size int, env []string, flags ...string) *backedUpCluster {
	n := &backedUpCluster{testCluster: newTestCluster(t)}
	var all []*process
	for range size {
		p := n.make(flags...)
		if slices.Contains(flags, "--peer-auto-tls") {
			p.Peer = strings.Replace(p.Peer, "http:", "https:", 1)
			p.SetFlag("--listen-peer-urls", p.Peer)
		}
		all = append(all, p)
	}
	for _, p := range all {
		p.Env, p.Args = env, append(p.Args, "--backup-auto-restore", "--initial-advertise-peer-urls", p.Peer,
			"--initial-cluster", n.initialCluster())
		n.start(p)
	}
	n.awaitReady(t)
	return n
}

func (n *backedUpCluster) awaitOutput(want string, args ...string) (out string) {
	n.t.Helper()
	await(n.t, fmt.Sprintf("%q from %q", want, args), func() bool {
		out = try(n.t, "", slices.Concat(args, n.login, []string{"--endpoints", n.endpoints()})...).out
		return strings.Contains(out, want)
	})
	return out
}

func (n *backedUpCluster) put(value string) (revision int64) {
	n.t.Helper()
	var response struct{ Header struct{ Revision int64 } }
	if err := json.Unmarshal([]byte(n.awaitOutput("revision", "put", "key", value, "-wjson")), &response); err != nil {
		n.t.Fatal(err)
	}
	return response.Header.Revision
}

// expect waits until all members are in one cluster that has the value.
func (n *backedUpCluster) expect(value string) {
	n.t.Helper()
	n.awaitReady(n.t) // which needs a quorum
	n.awaitOutput(value, "get", "key")
}

// gauge returns a metric without labels, or +Inf.
func (p *process) gauge(name string) float64 {
	value := math.Inf(1)
	if r, err := http.Get("http://" + p.Client + "/metrics"); err == nil {
		defer r.Body.Close()
		text, _ := io.ReadAll(r.Body)
		_, rest, _ := strings.Cut(string(text), "\n"+name+" ")
		fmt.Sscan(rest, &value)
	}
	return value
}

func (n *backedUpCluster) leader() *process {
	n.t.Helper()
	var i int
	await(n.t, "a leader", func() bool {
		i = slices.IndexFunc(n.processes, func(p *process) bool { return p.gauge("etcd_server_is_leader") == 1 })
		return i >= 0
	})
	return n.processes[i]
}

// awaitArchived waits until the metrics claim that this moment is restorable.
func (n *backedUpCluster) awaitArchived() {
	n.t.Helper()
	start := time.Now()
	await(n.t, "the archive to catch up", func() bool {
		time.Sleep(100 * time.Millisecond)
		waited := time.Since(start).Seconds()
		return n.leader().gauge("balsa_backup_age_seconds") < waited
	})
}

func (n *backedUpCluster) wipe(all ...*process) {
	for _, p := range all {
		p.Kill()
		if err := os.RemoveAll(p.Dir); err != nil {
			n.t.Fatal(err)
		}
	}
}

func (n *backedUpCluster) restart(all ...*process) {
	for _, p := range all {
		p.Kill()
		p.start(n.t)
	}
}

func (n *backedUpCluster) awaitLog(want string, all ...*process) {
	n.t.Helper()
	for _, p := range all {
		await(n.t, p.Name+" to log "+want, func() bool { return strings.Contains(p.Log.String(), want) })
	}
}

// expectFailure starts the first member with more flags.
func (n *backedUpCluster) expectFailure(code int, want string, flags ...string) {
	n.t.Helper()
	p := n.processes[0].withFlags(flags...)
	if got := p.end(n.t); got != code || !strings.Contains(p.Log.String(), want) {
		n.t.Fatalf("exit code %d, want %d and %q:\n%s", got, code, want, p.Log)
	}
}

// stopAndWipe relies on a graceful stop to archive the last write of a sole member.
func (n *backedUpCluster) stopAndWipe(value string) {
	n.t.Helper()
	p := n.processes[0]
	n.awaitLog("took a full backup", p)
	n.put(value)
	p.Signal(syscall.SIGTERM)
	p.ExitCode()
	n.wipe(p)
}

func TestAutoRestore(t *testing.T) {
	long.Test(t)
	t.Parallel()
	n := newBackedUpCluster(t, 3, nil, "--backup-url", t.TempDir(), "--auto-replace", "--peer-auto-tls")
	all := n.processes
	n.put("first")
	n.awaitArchived()
	n.awaitOutput("Backup: the newest restorable moment is", "status", "-wtable")

	t.Log("A majority has lost its disks. The survivor is down, returns, and then loses its disk too.")
	all[2].Kill()
	n.wipe(all[:2]...)
	n.restart(all[:2]...)
	n.awaitLog("may still have its data", all[:2]...)
	n.restart(all[2])
	n.awaitLog("another member has data", all[:2]...)
	n.wipe(all[2])
	n.restart(all[2])

	t.Log("One member crashes during the restore.")
	n.awaitLog("restoring from the backup archive", all[0])
	n.restart(all[0])
	n.expect("first")

	t.Log("One lost disk is replaced from the restored cluster.")
	n.put("second")
	n.wipe(all[1])
	n.restart(all[1])
	n.awaitLog("another member has data", all[1])
	n.expect("second")
	n.awaitArchived()

	t.Log("A second total loss, with the flags of the Helm chart, restores the newer history.")
	n.wipe(all...)
	for _, p := range all {
		p.Args = append(p.Args, "--join", n.endpoints())
	}
	n.restart(all...)
	n.expect("second")
}

// TestAutoRestoreSoleMember: a sole member restores, but no longer once its cluster has grown.
func TestAutoRestoreSoleMember(t *testing.T) {
	long.Test(t)
	t.Parallel()
	archive := t.TempDir()
	n := newBackedUpCluster(t, 1, nil, "--backup-url", archive)
	first := n.processes[0]
	n.stopAndWipe("flushed at the stop")
	n.expectFailure(cli.ExitFailure, "automatic restore failed", "--backup-url", filepath.Join(archive, "missing"))
	n.restart(first)
	n.expect("flushed at the stop")

	joiner := n.make("--join", first.Client, "--backup-url", archive)
	n.start(joiner)
	n.awaitVoters(2)
	n.awaitArchived()
	n.wipe(first)
	n.expectFailure(cli.ExitReplaced, "another member has data")
	joiner.Kill()
	n.expectFailure(cli.ExitFailure, "members that --initial-cluster lacks")
}

// TestAutoRestoreWithReplica: the voters do not list the replica. It prevents a restore until it is known to be empty.
func TestAutoRestoreWithReplica(t *testing.T) {
	long.Test(t)
	t.Parallel()
	n := newBackedUpCluster(t, 1, nil, "--backup-url", t.TempDir())
	voter := n.processes[0]
	n.put("archived")
	n.awaitArchived() // so only the log has the replica
	replica := n.make("--replica", "--join", voter.Client)
	n.start(replica)
	n.expect("archived")
	n.awaitArchived()
	if out := try(t, "", "doctor", "--endpoints", voter.Client).out; strings.Contains(out, "restore would fail") {
		t.Errorf("the doctor says:\n%s", out)
	}

	replica.Kill()
	n.wipe(voter)
	n.expectFailure(cli.ExitFailure, "may still have their data ("+replica.Name+")")

	n.wipe(replica)
	n.restart(replica, voter)
	n.expect("archived")
	n.awaitOutput("replica", "members", "-w", "table")
}

// TestAutoRestoreHistory: an encrypted archive with two unrelated histories needs a choice and a key.
func TestAutoRestoreHistory(t *testing.T) {
	long.Test(t)
	t.Parallel()
	recipient, identity := newAgeKey(t)
	n := newBackedUpCluster(t, 1, nil, "--backup-url", t.TempDir(), "--backup-recipients", recipient,
		"--backup-identity-file", identity)
	p := n.processes[0]
	n.stopAndWipe("original")
	_, history, _ := strings.Cut(p.Log.String(), `"history":"`)
	withKeys := p.Args
	recipients := slices.Index(withKeys, "--backup-recipients")
	p.Args = slices.Delete(slices.Clone(withKeys), recipients, recipients+4) // both flags, with their values
	n.expectFailure(cli.ExitFailure, "--backup-identity-file")
	p.Args = withKeys
	p.Args = append(p.Args, "--backup-auto-restore=false", "--unsafe-bootstrap")
	n.restart(p)
	n.stopAndWipe("unrelated")
	p.Args = p.Args[:len(p.Args)-2]
	n.expectFailure(cli.ExitFailure, "with --backup-history")
	p.Args = append(p.Args, "--backup-history", history[:8])
	n.restart(p)
	n.expect("original")
	n.stopAndWipe("successor")
	n.restart(p)
	n.expect("successor")
}

// TestAutoRestoreLateMember: a member returns after the others have started a new history, with its staged directory or
// without it.
func TestAutoRestoreLateMember(t *testing.T) {
	long.Test(t)
	t.Parallel()
	archive := t.TempDir()
	n := newBackedUpCluster(t, 3, nil, "--backup-url", archive)
	all, late := n.processes, n.processes[2]
	staging := filepath.Join(late.Dir, "member", "auto-restore")
	for _, want := range []string{"restored the data directory", "another member has data"} {
		n.awaitArchived()
		n.wipe(all...)
		for _, p := range all {
			args := append([]string{"backup", "restore", archive}, p.Args[1:]...)
			if p == late {
				args = append(args, "--data-dir", staging)
			}
			if got := try(t, "", args...); got.code != cli.ExitOK {
				t.Fatalf("%+v", got)
			}
		}
		noError(t, os.Rename(filepath.Join(staging, "member"), filepath.Join(staging, "prepared-0")))
		if want == "another member has data" {
			n.wipe(late)
		}
		n.restart(all[:2]...)
		n.put(want)
		n.awaitArchived()
		n.restart(late)
		n.awaitLog(want, late)
		n.expect(want)
		all[0].Kill()
		n.put("the late member votes")
	}
}

// TestAutoRestoreWithSeparateArchives: one member's archive has the backup, and those of a quorum are empty.
func TestAutoRestoreWithSeparateArchives(t *testing.T) {
	long.Test(t)
	t.Parallel()
	archive := t.TempDir()
	n := newBackedUpCluster(t, 3, nil, "--backup-url", archive)
	all := n.processes
	n.put("kept")
	n.awaitArchived()
	n.wipe(all...)
	for _, p := range all[:2] {
		p.Args = append(p.Args, "--backup-url", t.TempDir())
	}
	n.restart(all[:2]...)
	n.awaitLog("has yet to confirm", all[:2]...)
	n.restart(all[2])
	n.awaitLog("reads another archive", all...)
	for _, p := range all[:2] {
		p.Args = append(p.Args, "--backup-url", archive)
	}
	n.restart(all[:2]...)
	n.expect("kept")
}

// TestBackupOwnership follows the advice of doctor after an empty start, and runs a drill beside the result.
func TestBackupOwnership(t *testing.T) {
	long.Test(t)
	t.Parallel()
	archive := t.TempDir()
	n := newBackedUpCluster(t, 2, nil, "--backup-url", archive)
	all := n.processes
	for _, p := range all {
		p.Args = append(p.Args, "--backup-auto-restore=false")
		n.awaitOutput("Took a full backup", "backup", "now") // through either member
	}
	n.wipe(all...)
	n.restart(all...)
	n.awaitLog("the backup archive "+archive, all...)
	n.awaitOutput("--unsafe-bootstrap", "doctor")
	for _, p := range all {
		p.Args = append(p.Args, "--unsafe-bootstrap")
	}
	n.restart(all...)
	n.put("second")
	_, advice, _ := strings.Cut(n.awaitOutput("backup promote", "doctor"), "balsa backup promote")
	advice, _, _ = strings.Cut(advice, "\n")
	await(t, "the second history", func() bool {
		return try(t, "", append([]string{"backup", "promote"}, strings.Fields(advice)...)...).code == cli.ExitOK
	})
	n.awaitOutput("The running cluster has the same HashKV", "backup", "verify", archive)

	drill := n.make("--backup-url", archive)
	drill.Args = append(drill.Args, "--initial-advertise-peer-urls", drill.Peer)
	restore := append([]string{"backup", "restore", archive, "--drill"}, drill.Args[1:]...)
	if got := try(t, "", restore...); got.code != cli.ExitOK {
		t.Fatalf("%+v", got)
	}
	n.start(drill)
	n.awaitLog("restored for a drill", drill)
	drill.awaitReady(t)
	for args, want := range map[string]string{
		"get key": "second", "backup now": "backups are disabled",
	} {
		await(t, want, func() bool {
			got := try(t, "", append(strings.Fields(args), "--endpoints", drill.Client)...)
			return strings.Contains(got.out+got.err, want)
		})
	}
	await(t, "a stale archive", func() bool {
		got := try(t, "", "backup", "verify", archive, "--max-age", "1ms")
		return got.code == cli.ExitFailure && strings.Contains(got.err, "exceeds --max-age")
	})
}
