package helm

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

const (
	deployDir = "../../../deploy"
	chart     = deployDir + "/helm/balsa"
	timeout   = 120 * time.Second
)

var (
	tools string // the directory of helm, kubectl, kubeadm and kube-apiserver
	bin   string // stands for /usr/local/bin of the image
)

func TestMain(m *testing.M) {
	code, err := buildAndRun(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func buildAndRun(m *testing.M) (int, error) {
	install := exec.Command("bash", "../tools.sh")
	install.Stderr = os.Stderr
	out, err := install.Output()
	if err != nil {
		return 0, fmt.Errorf("tools.sh: %w", err)
	}
	tools = strings.TrimSpace(string(out))
	if bin, err = os.MkdirTemp("", "balsa-helm"); err != nil {
		return 0, err
	}
	defer os.RemoveAll(bin)
	defer proctest.Cleanup()
	balsa, err := proctest.Binary()
	if err != nil {
		return 0, err
	}
	err = errors.Join(os.Symlink(balsa, filepath.Join(bin, "balsa")), os.Symlink(balsa, filepath.Join(bin, "etcd")))
	if err != nil {
		return 0, err
	}
	return m.Run(), nil
}

// command returns a process that gets SIGTERM when ctx ends. It inherits no variables, so that it cannot find the
// user's own Kubernetes cluster.
func command(ctx context.Context, env []string, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = append([]string{"HOME=" + bin, "KUBECONFIG=" + os.DevNull}, env...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 10 * time.Second
	return cmd
}

// tool runs one of the Kubernetes tools, and returns its output.
func tool(t *testing.T, env []string, name string, args ...string) (string, error) {
	out, err := command(t.Context(), env, filepath.Join(tools, name), args...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), err, out)
	}
	return string(out), err
}

func mustTool(t *testing.T, env []string, name string, args ...string) string {
	t.Helper()
	out, err := tool(t, env, name, args...)
	check(t, err)
	return out
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func await(t *testing.T, what string, try func() error) {
	t.Helper()
	deadline := time.Now().Add(timeout)
	for err := try(); err != nil; err = try() {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s: %v", what, err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func writeFile(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	check(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// ports remaps etcd's default ports, on which a real etcd on this host may be listening on all addresses.
var ports = strings.NewReplacer(":2379", ":24379", ":2380", ":24380", ":2381", ":24381")

// reserveSubnet returns the first three bytes of loopback addresses that no other test uses.
func reserveSubnet(t *testing.T) (subnet string) {
	await(t, "a free subnet", func() error {
		subnet = fmt.Sprintf("127.37.%d.", rand.IntN(256))
		lock, err := net.Listen("tcp", subnet+"254:24000")
		if err == nil {
			t.Cleanup(func() { lock.Close() })
		}
		return err
	})
	return subnet
}

// showOnFailure prints the end of the log if the test fails.
func showOnFailure(t *testing.T, name string, log *proctest.Buffer) {
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s:\n%s", name, log.Tail())
		}
	})
}
