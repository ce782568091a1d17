package etcdtests

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// TestMain acts as the "etcd" binary for etcd's tests, if it was started under that name.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "etcd" {
		os.Exit(runBalsa(filepath.Dir(os.Args[0]), os.Args[1:]))
	}
	defer proctest.Cleanup()
	m.Run()
}

// runBalsa runs the balsa binary in the given directory in place of etcd, and returns its exit code.
func runBalsa(folder string, args []string) int {
	runtime.LockOSThread() // Balsa is killed when the thread that started it exits
	args = withBootstrap(withCA(args))
	balsa := exec.Command(filepath.Join(folder, "balsa"), append([]string{"server"}, args...)...)
	balsa.Stdout, balsa.Stderr = os.Stdout, os.Stdout
	balsa.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	p, err := proctest.StartShared(balsa)
	if err != nil {
		fmt.Println(err)
		return 1
	}
	go func() {
		for s := range signals {
			p.Signal(s)
		}
	}()
	<-p.Done() // ExitCode alone would kill it after a minute
	return p.ExitCode()
}

// withCA adds the CA next to the members' certificate, unless args name one. One test names none, and Balsa does not
// start without it: see docs/operate/tls.md.
func withCA(args []string) []string {
	i := slices.Index(args, "--peer-cert-file")
	if i < 0 || slices.Contains(args, "--peer-trusted-ca-file") {
		return args
	}
	return append(args, "--peer-trusted-ca-file", filepath.Join(filepath.Dir(args[i+1]), "ca.crt"))
}

// withBootstrap lets a majority start without the others in the tests of allowed peer names. Their third member is
// always rejected, and Balsa's first start would wait for it: see docs/reference/etcd-compatibility.md.
func withBootstrap(args []string) []string {
	if slices.Contains(args, "--peer-cert-allowed-cn") || slices.Contains(args, "--peer-cert-allowed-hostname") {
		return append(args, "--unsafe-bootstrap")
	}
	return args
}
