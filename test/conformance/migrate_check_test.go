package conformance

import (
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// etcdVersions are the versions that build.sh builds from source.
var etcdVersions = []string{"3.5", "3.6", "3.7"}

// building keeps parallel tests from building the same binary at once.
var building sync.Mutex

// etcdOf returns the etcd binary of a version, and builds it if necessary.
func etcdOf(t testing.TB, version string) string {
	t.Helper()
	building.Lock()
	defer building.Unlock()
	if out, err := exec.Command("bash", "build.sh", "etcd-"+version).CombinedOutput(); err != nil {
		t.Fatalf("build.sh: %v\n%s", err, out)
	}
	return filepath.Join(programs, "etcd-"+version)
}

func TestMigrateCheck(t *testing.T) {
	for _, version := range append([]string{"3.4"}, etcdVersions...) {
		t.Run(version, func(t *testing.T) {
			const name = "checked"
			servers := proctest.NewCluster(t, t.TempDir(), etcdOf(t, version))
			p := servers.AddInitial(t, name)[0]
			flags := p.Args
			p.Args = append([]string{"--unsafe-no-fsync"}, flags...)
			hasV2 := version <= "3.5"
			if hasV2 {
				p.Args = append(p.Args, "--enable-v2")
			}
			startAndConnect(t, name, servers)
			ctl := func(args ...string) {
				t.Helper()
				if r := etcdctl(t, "3.6", p.Client, "", args...); r.code != 0 {
					t.Fatalf("etcdctl %v: %v", args, r)
				}
			}
			check := func(code int, want string, args ...string) {
				t.Helper()
				migrateCheck(t, p, code, want, args...)
			}
			check(0, name+" (leader, etcd "+version)
			check(0, `"blockers":[]`, append([]string{"-w", "json", "--", "etcd"}, flags...)...)
			check(1, "Balsa would not start", "--", "--proxy=on")
			if hasV2 {
				requestV2Key(t, http.MethodPut, p)
				check(1, "the v2 API has keys")
				requestV2Key(t, http.MethodDelete, p)
			}
			ctl("lease", "grant", "600")
			check(0, "leases are kept (1 now)")
			ctl("user", "add", "root:secret")
			ctl("auth", "enable")
			if version == "3.4" { // the other binaries are patch releases with the rules of 3.7
				const all = "AlarmList,Compact,LeaseGrant,LeaseKeepAlive,LeaseLeases,LeaseTimeToLive,MemberList,Status"
				check(1, "BALSA_AUTH_OPEN_CALLS="+all, "--user=root:secret")
				decided := append([]string{"--user=root:secret", "--", "--auth-open-calls=none"}, flags...)
				check(0, "omits "+all, decided...)
			} else {
				check(1, "--user")
				check(0, "clients log in again", "--user=root:secret")
			}
			ctl("--user=root:secret", "member", "add", "late", "--learner", "--peer-urls="+loopback(servers.Port(t)))
			check(1, "has never started", "--user=root:secret")
		})
	}
}

// migrateCheck runs "balsa migrate check" at a member, and expects an exit code and a text.
func migrateCheck(t *testing.T, p *proctest.Member, code int, want string, args ...string) {
	t.Helper()
	cmd := exec.Command(balsaProgram, append([]string{"migrate", "check", "--endpoints", p.Client,
		"--dial-timeout=10s", "--command-timeout=30s"}, args...)...)
	out, _ := cmd.CombinedOutput()
	if got := cmd.ProcessState.ExitCode(); got != code || !strings.Contains(string(out), want) {
		t.Errorf("%v: got exit code %d, want %d and %q\n%s", args, got, code, want, out)
	}
}

func requestV2Key(t *testing.T, method string, p *proctest.Member) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+p.Client+"/v2/keys/old?value=1", nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
}
