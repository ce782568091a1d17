package etcdtests

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	// They are built and run as programs. The imports keep what they need in go.mod.
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	_ "go.etcd.io/etcd/tests/v3/common"
	_ "go.etcd.io/etcd/tests/v3/e2e"
)

// chosen lists the tests to run from each of etcd's packages, without the prefix "Test".
var chosen = map[string]string{
	// Authentication: passwords and JWT, ranges, leases, transactions, members.
	"common": `AuthEnable AuthDisable AuthGracefulDisable AuthStatus AuthRoleUpdate AuthUserDeleteDuringOps
		AuthRoleRevokeDuringOps AuthWriteKey AuthTxn AuthPrefixPerm AuthLeaseKeepAlive AuthRevokeWithDelete
		AuthLeaseTimeToLiveExpired AuthLeaseGrantLeases AuthMemberAdd AuthCompact AuthLeaseLeases AuthMemberList
		AuthMemberRemove AuthTestInvalidMgmt AuthLeaseRevoke AuthRoleGet AuthUserGet AuthRoleList AuthJWTExpire
		AuthJWTOnly AuthRevisionConsistency AuthTestCacheReload AuthLeaseTimeToLive AuthAlarm`,
	"e2e": `Auth_CVE_2021_28235 AuthCluster CtlV3AuthMemberUpdate CtlV3AuthFromKeyPerm CtlV3AuthAndWatch
		CtlV3AuthAndWatchJWT CtlV3AuthEndpointHealth CtlV3AuthSnapshot CtlV3AuthSnapshotJWT CtlV3GetAuthStatus
		CtlV3MemberPromoteWithAuthFromLeader CtlV3MemberPromoteWithAuthFromFollower
		CurlV3Auth CurlV3AuthClientTLSCertAuth CurlV3AuthUserBasicOperations CurlV3AuthUserGrantRevokeRoles
		CurlV3AuthRoleBasicOperations CurlV3AuthRoleManagePermission CurlV3AuthEnableDisableStatus
		CtlV3AuthCertCNAndUsernameNoPassword
		EtcdPeerCNAuth EtcdPeerMultiCNAuth EtcdPeerNameAuth EtcdTLSVersion
		EtcdListenMetricsURLsWithMissingClientTLSInfo CurlV3CipherSuitesValid CurlV3CipherSuitesMismatch
		CtlV3PutClientTLSFlagByEnv CtlV3GetRevokedCRL CtlV3GetRevokedCRLGRPCOnly CtlV3DialWithHTTPScheme
		ConnectionMultiplexing`,
}

// slowMax is how many tests may be skipped because the host is too slow for them.
const slowMax = 5

// TestEtcds runs the chosen tests sequentially. Some allow only 15 seconds for dozens of processes. So a failed test is
// rerun with the real etcd, and if it fails there too, it does not count against Balsa.
func TestEtcds(t *testing.T) {
	etcd, balsa, slow := t.TempDir(), t.TempDir(), 0
	install(t, etcd, balsa)
	for _, name := range []string{"common", "e2e"} {
		t.Run(name, func(t *testing.T) {
			p := compile(t, name)
			for _, test := range strings.Fields(chosen[name]) {
				t.Run(test, func(t *testing.T) {
					said, err := p.run(t, balsa, "Test"+test)
					if err == nil {
						return
					}
					if _, err := p.run(t, etcd, "Test"+test); err != nil && slow < slowMax {
						slow++
						t.Skipf("the real etcd fails as well: %v", err)
					}
					t.Errorf("%v\n%s", err, said)
				})
			}
		})
	}
}

// install puts the binaries into the directories in which etcd's tests look for them. In the second one, Balsa replaces
// etcd.
func install(t *testing.T, etcd, balsa string) {
	t.Helper()
	script := exec.Command("bash", filepath.Join("..", "build.sh"), "etcd-3.7", "etcdctl-3.7", "etcdutl-3.7")
	script.Stderr = os.Stderr
	out, err := script.Output()
	if err != nil {
		t.Fatalf("build.sh: %v", err)
	}
	built := strings.TrimSpace(string(out))
	for path, name := range map[string]string{
		filepath.Join(etcd, "etcd"):    "etcd-3.7",
		filepath.Join(etcd, "etcdctl"): "etcdctl-3.7", filepath.Join(balsa, "etcdctl"): "etcdctl-3.7",
		filepath.Join(etcd, "etcdutl"): "etcdutl-3.7", filepath.Join(balsa, "etcdutl"): "etcdutl-3.7",
	} {
		if err := os.Symlink(filepath.Join(built, name), path); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(proctest.Balsa(t), filepath.Join(balsa, "balsa")); err != nil {
		t.Fatal(err)
	}
	self, err := os.Executable()
	if err == nil {
		err = os.Symlink(self, filepath.Join(balsa, "etcd")) // see TestMain
	}
	if err != nil {
		t.Fatal(err)
	}
}

// pack is a package of etcd's tests.
type pack struct {
	program string
	source  string // the tests look for certificates next to it
}

func compile(t *testing.T, name string) pack {
	t.Helper()
	path := "go.etcd.io/etcd/tests/v3/" + name
	source, err := exec.Command("go", "list", "-f", "{{.Dir}}", path).Output()
	if err != nil {
		t.Fatalf("go list %s: %v", path, err)
	}
	p := pack{filepath.Join(t.TempDir(), name+".test"), strings.TrimSpace(string(source))}
	if out, err := exec.Command("go", "test", "-c", "-tags=e2e", "-o", p.program, path).CombinedOutput(); err != nil {
		t.Fatalf("go test -c %s: %v\n%s", path, err, out)
	}
	return p
}

const (
	// patience is the timeout of one test. On an idle host a test takes a few seconds.
	patience = 2 * time.Minute
	// The port range that etcd's tests use for their members.
	firstPort, ports = 20000, 30
)

// run returns an error unless the test passes with the binaries in the directory programs.
func (p pack) run(t *testing.T, programs, test string) (said string, err error) {
	t.Helper()
	awaitPorts(t)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, p.program, "-bin-dir="+programs, "-test.v", "-test.run=^"+test+"$",
		"-test.timeout="+(patience-10*time.Second).String())
	cmd.Dir, cmd.WaitDelay = p.source, 5*time.Second
	out, err := cmd.CombinedOutput()
	if passed := regexp.MustCompile("(?m)^--- PASS: " + test + " "); err != nil || !passed.Match(out) {
		return shorten(string(out)), fmt.Errorf("%s has not passed: %v", test, err)
	}
	return "", nil
}

// awaitPorts waits until the previous test's members have exited. It fails if another process holds their ports,
// because the next test would connect to that process.
func awaitPorts(t *testing.T) {
	t.Helper()
	for port := firstPort; port < firstPort+ports; port++ {
		for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
			l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
			if err == nil {
				l.Close()
				break
			}
			if !errors.Is(err, syscall.EADDRINUSE) || time.Since(began) > 10*time.Second {
				t.Fatalf("etcd's tests need port %d: %v", port, err)
			}
		}
	}
}

// shorten removes the process logs from the output of etcd's tests, and most of a goroutine dump.
func shorten(out string) string {
	var lines []string
	for line := range strings.Lines(out) {
		if strings.HasPrefix(strings.TrimSpace(line), "goroutine ") && len(lines) > 40 {
			break
		}
		if !strings.Contains(line, "logger.go:") {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines[:min(len(lines), 100)], "")
}
