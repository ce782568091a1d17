package conformance

import (
	"bytes"
	"context"
	"encoding/json"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	ports "github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
)

// Users and scripts switch from etcdctl to the balsa binary. The same commands must work, and print the same.

// usersScript names the script that the balsa binary rejects entirely: it has no user commands and no passwords.
const usersScript = "a name and a password while authentication is off"

// downgradeScript has a command that the binary accepts only under the name etcdctl. TestTools compares that.
const downgradeScript = "versions that a downgrade cannot have"

// TestCommands runs the scripts of testdata/etcdctl.txt, with etcdctl against etcd and with balsa against Balsa.
func TestCommands(t *testing.T) {
	c := balsa(t)
	p := pair{etcd: etcd(t).members[0], balsa: c.members}
	for _, s := range readScripts(t, "testdata/etcdctl.txt") {
		if s.name == usersScript || s.name == downgradeScript {
			continue
		}
		t.Run(s.name, func(t *testing.T) {
			base := p.reset(t)
			for _, line := range s.commands {
				args, stdin := append([]string(nil), line.args...), withRevisions(line.stdin, base)
				for i := range args {
					args[i] = withRevisions(args[i], base)
				}
				want := etcdctl(t, "3.7", p.etcd.endpoint, stdin, args...)
				got := balsactl(t, c.members[0].endpoint, stdin, args...)
				want.stdout = withoutOldNames(t, args, asReleased(args, want.stdout))
				got.stdout = withoutOldNames(t, args, got.stdout)
				want, got = want.masked(p.etcd.endpoint), got.masked(c.members[0].endpoint)
				if want.code != 0 { // balsa accepts more than etcdctl, and its errors are more detailed
					continue
				}
				if got.code != 0 || got.stdout != want.stdout {
					t.Errorf("%q < %q\n--- etcdctl:\n%s\n--- balsa:\n%s", args, stdin, want, got)
				}
			}
		})
	}
}

// asReleased removes output that balsa has never printed: the empty line for each value that --keys-only omits.
func asReleased(args []string, out string) string {
	if slices.Contains(args, "--keys-only") && !slices.Contains(args, "-w") {
		return strings.ReplaceAll(out, "\n\n", "\n")
	}
	return out
}

// withoutOldNames removes Balsa 0.1's JSON field names for a transaction's responses. They are printed in addition to
// etcdctl's names.
func withoutOldNames(t *testing.T, args []string, out string) string {
	if args[0] != "txn" || !slices.Contains(args, "json") {
		return out
	}
	var response struct {
		Header, Succeeded any
		Responses         []struct{ Response map[string]any }
	}
	if err := json.Unmarshal([]byte(out), &response); err != nil {
		t.Errorf("%q prints %s: %v", args, out, err)
	}
	for _, r := range response.Responses {
		for _, old := range []string{"ResponseRange", "ResponsePut", "ResponseDeleteRange"} {
			delete(r.Response, old)
		}
	}
	b, err := json.Marshal(response)
	if err != nil {
		t.Error(err)
	}
	return string(b)
}

// hexIDs and durations match output that differs between calls.
var hexIDs, durations = regexp.MustCompile(` *\b[0-9a-f]{12,16}\b`), regexp.MustCompile(`\b[0-9.]+(µs|ms|s)\b`)

// quotas matches the default quota, which follows the free space of the disk.
var quotas = regexp.MustCompile(`(SizeQuota" ?: ?)[1-9][0-9]*`)

// lists matches lists that are ordered by member ID, which is random.
var lists = regexp.MustCompile(`"[^"\n]*,[^"\n]*"`)

// TestClusterCommands runs the cluster commands with etcdctl and with balsa, both against Balsa.
func TestClusterCommands(t *testing.T) {
	c := balsa(t)
	at := c.members[0].endpoint
	peer := loopback(ports.Port(t))
	for _, line := range []string{
		"endpoint status", "endpoint status -w json", "endpoint status -w fields", "endpoint status --cluster",
		"endpoint health", "endpoint health -w json", "endpoint health -w fields",
		"member list -w fields", "member list -w fields --hex", "member list --consistency=s -w fields",
		"alarm list", "alarm list -w json", "alarm list -w fields", "alarm disarm", "alarm disarm -w json",
		"compaction 1", "compaction --physical 1",
	} {
		args := strings.Fields(line)
		want, got := etcdctl(t, "3.7", at, "", args...), balsactl(t, at, "", args...)
		for range 5 { // a follower may have applied another entry in between
			if printed(want) == printed(got) {
				break
			}
			want, got = etcdctl(t, "3.7", at, "", args...), balsactl(t, at, "", args...)
		}
		samePrinted(t, line, want, got)
	}
	// Members are added and removed, so that both tools add and update the same member.
	var written [2][]result
	for i, run := range []func(args ...string) result{
		func(args ...string) result { return etcdctl(t, "3.7", at, "", args...) },
		func(args ...string) result { return balsactl(t, at, "", args...) },
	} {
		added := run("member", "add", "n9", "--learner", "--peer-urls="+peer)
		id := strings.TrimSpace(hexIDs.FindString(added.stdout))
		written[i] = append(written[i], added, run("member", "update", id, "--peer-urls="+peer),
			run("member", "remove", id, "-w", "json"))
	}
	for i, want := range written[0][:2] {
		samePrinted(t, []string{"member add", "member update"}[i], want, written[1][i])
	}
	for _, r := range []result{written[0][2], written[1][2]} {
		if r.code != 0 {
			t.Errorf("member remove: %s", r)
		}
	}
}

// printed returns a command's output, with the parts that differ between calls masked.
func printed(r result) string {
	text := durations.ReplaceAllString(hexIDs.ReplaceAllString(r.stdout, " ID"), "TIME")
	text = quotas.ReplaceAllString(text, "${1}BYTES")
	return lists.ReplaceAllStringFunc(text, func(list string) string {
		all := strings.Split(strings.Trim(list, `"`), ",")
		slices.Sort(all)
		return strings.Join(all, ",")
	})
}

func samePrinted(t *testing.T, what string, want, got result) {
	t.Helper()
	if want.code != got.code || printed(want) != printed(got) {
		t.Errorf("%s\n--- etcdctl:\n%s\n--- balsa:\n%s", what, want, got)
	}
}

// balsactl runs the balsa binary as a client.
func balsactl(t testing.TB, endpoint, stdin string, args ...string) result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*waitTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, balsaProgram, append([]string{"--endpoints=" + endpoint}, args...)...)
	cmd.Env = append(cmd.Environ(), "ETCDCTL_DIAL_TIMEOUT="+waitTimeout.String(),
		"ETCDCTL_COMMAND_TIMEOUT="+waitTimeout.String())
	cmd.Stdin = strings.NewReader(stdin)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	if _, exited := err.(*exec.ExitError); err != nil && !exited {
		t.Errorf("balsa %s: %v", args, err)
	}
	return result{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}
