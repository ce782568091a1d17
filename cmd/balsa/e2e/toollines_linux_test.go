package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// TestEtcdctlAddsUserOfCertificate: scripts for etcdctl give such a user an empty password.
func TestEtcdctlAddsUserOfCertificate(t *testing.T) {
	s := secure(t)
	r := newRunbook(t)
	r.start(t)
	r.awaitReady(t)
	noError(t, os.Symlink(binary(t), r.path("etcdctl")))
	for _, args := range [][]string{{"ann:"}, {"bob", "--new-user-password", ""}} {
		args = append([]string{"--endpoints", s.urls(r.Client)[0], "user", "add"}, args...)
		if got := try(t, "", args...); !strings.Contains(got.err, "is empty") {
			t.Errorf("balsa %q: %+v", args, got)
		}
		cmd := exec.Command(r.path("etcdctl"), args...)
		cmd.Env = append(s.commandEnv(""), slow...)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("etcdctl %q: %v: %s", args, err, out)
		}
	}
	if got := r.at(t, "user", "list"); got != "ann\nbob\nroot\n" {
		t.Errorf("got the users %q", got)
	}
}

// TestEtcdctlWithSharedURL: in Bitnami's chart each member also advertises the service, which leads to any of them.
func TestEtcdctlWithSharedURL(t *testing.T) {
	t.Parallel()
	c, sent := newTestCluster(t), &proctest.Buffer{}
	members := c.servers.AddInitial(t, "m0", "m1")
	service := "http://" + tap(t, members[0].Client, sent)
	for _, m := range members {
		m.SetFlag("--advertise-client-urls", "http://"+m.Client+","+service)
		m.SetFlag("--bcrypt-cost", "4")
		c.start(&process{m})
	}
	c.awaitReady(t)
	c.processes[0].at(t, "user", "add", "root:"+rootPassword)
	c.processes[0].at(t, "auth", "enable")
	etcdctl := filepath.Join(t.TempDir(), "etcdctl")
	noError(t, os.Symlink(binary(t), etcdctl))
	for _, endpoints := range []string{members[0].Client, c.endpoints()} {
		for _, command := range []string{"endpoint status", "endpoint health", "defrag"} {
			cmd := exec.Command(etcdctl, append(strings.Fields(command), "--cluster", "--endpoints", endpoints)...)
			cmd.Env = append([]string{"ETCDCTL_USER=root:" + rootPassword}, slow...)
			if out, err := cmd.CombinedOutput(); err != nil || strings.Count(string(out), service) != len(members) {
				t.Errorf("%s at %s: %v:\n%s", command, endpoints, err, out)
			}
		}
	}
	if text := sent.String(); text == "" || strings.Contains(text, rootPassword) {
		t.Errorf("the service got nothing, or the password: %q", text)
	}
}

// TestEtcdctlAcceptsBalsasLines: etcd's etcdctl rejects these lines, so they run as balsa.
func TestEtcdctlAcceptsBalsasLines(t *testing.T) {
	r := newRunbook(t)
	r.start(t)
	r.awaitReady(t)
	noError(t, os.Symlink(binary(t), r.path("etcdctl")))
	for _, test := range []struct {
		script, want string
		code         int
	}{
		{`ETCDCTL_ENDPOINTS=unix://none:1 etcdctl --endpoints $AT put k kept`, "OK", 0},
		{`etcdctl member update m0 --peer-urls $PEER`, "updated in cluster", 0},
		{`etcdctl member update m0 $PEER`, "now has the peer URLs", 0},
		{`etcdctl move-leader m0`, "is the leader", 0},
		{`etcdctl get k --count-only`, "1\n", 0},
		{`etcdctl get k --cert "" --key "" -w table`, "kept", 0},
		{`etcdctl auth status -w fields`, "AuthRevision", 0},
		{`ETCDCTL_ENDPOINTS=$AT,$AT etcdctl snapshot save s.db`, "verified", 0},
		{`etcdctl snapshot restore s.db --data-dir r --bump-revision 1e9 --mark-compacted`, "1000000", 0},
		{`etcdctl completion zsh --no-descriptions`, "__completeNoDesc", 0},
		{`echo pw | etcdctl user add ann`, "User ann created", 0},

		// Neither accepts these, or balsa would write something else.
		{`etcdctl member remove nobody`, "Error: bad member ID arg", 128},
		{`printf 'a\nb\n' | etcdctl user passwd ann`, "passwords are different", 128},
		{`printf '\nput k lost\n' | etcdctl txn`, "Error: EOF", 3},
		{`printf '\nput k lost\n\n' | etcdctl txn`, "Error: EOF", 3},
		{`printf '\nput t 1\nput k ke' | etcdctl txn`, "Error: EOF", 3},
		{`etcdctl get k --limit many`, `Error: invalid argument "many"`, 1},
		{`etcdctl put k </dev/null`, "Error: put command needs", 128},
		{`echo v | etcdctl put k --lease ""`, "Error: bad lease ID", 128},
		{`etcdctl get k --print-value-only`, "kept", 0},

		// Signals and commands.
		{`etcdctl lock l -- sh -c 'kill -9 $$'`, "Error: signal: killed", 255},
		{`exec etcdctl watch k --rev 1 -- sh -c "trap 'echo quit; exit 0' QUIT; kill -QUIT $$
			for i in \$(seq 300); do sleep 0.1; done; exit 1"`, "quit\n", 131},

		// An unset variable grants nothing, and trusts nobody.
		{`ETCDCTL_CA_FILE=ca.crt etcdctl get k`, "kept", 0},
		{`ETCDCTL_CA_FILE=ca.crt etcdctl get k --endpoints unixs://none:1`, "rename it to ETCDCTL_CACERT", 1},
		{`ETCDCTL_CA_FILE=ca.crt etcdctl get k --endpoints $AT,0.0.0.0:0`, "rename it to ETCDCTL_CACERT", 1},
		{`etcdctl get k --cacert ""`, "Error: empty string is passed to --cacert", 128},
		{`echo | etcdctl user add bob --interactive=false`, "password of bob is empty", 1},
		{`echo | etcdctl user passwd ann --interactive=false`, "Error: empty password", 128},
		{`etcdctl role add r; etcdctl role grant-permission r read "" --prefix`, "--all-keys", 1},
		{`etcdctl role grant-permission r read --all-keys`, "Role r updated", 0},
		{`etcdctl role add all; etcdctl role grant-permission all --from-key read '' &&
			etcdctl role get all -w json`, `"key":"AA==","range_end":"AA=="`, 0},
		{`etcdctl make-mirror $AT --prefix ""`, "--prefix is empty", 128},
	} {
		cmd := exec.Command("sh", "-c", test.script)
		cmd.Dir = r.path("")
		cmd.Env = append([]string{
			"PATH=" + cmd.Dir + ":" + os.Getenv("PATH"), "ETCDCTL_ENDPOINTS=" + r.Client, "AT=" + r.Client,
			"PEER=" + r.Peer,
		}, slow...)
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != test.code || !strings.Contains(string(out), test.want) {
			t.Errorf("%s: got %v, want exit code %d and %q:\n%s", test.script, err, test.code, test.want, out)
		}
	}
}
