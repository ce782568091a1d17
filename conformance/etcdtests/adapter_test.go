package etcdtests

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// TestMain is the program "etcd" for etcd's tests, if that is the name by which it was started.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "etcd" {
		os.Exit(runBalsa(filepath.Dir(os.Args[0]), os.Args[1:]))
	}
	os.Exit(m.Run())
}

// runBalsa runs the program balsa of a folder in the place of etcd, and returns its exit code.
func runBalsa(folder string, args []string) int {
	runtime.LockOSThread() // Balsa ends with the thread that has started it
	balsa := exec.Command(filepath.Join(folder, "balsa"), append([]string{"server"}, withCA(args)...)...)
	said := &inEtcdsWords{to: os.Stdout}
	balsa.Stdout, balsa.Stderr = said, said
	balsa.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	if err := balsa.Start(); err != nil {
		fmt.Println(err)
		return 1
	}
	go func() {
		for s := range signals {
			balsa.Process.Signal(s)
		}
	}()
	balsa.Wait()
	return balsa.ProcessState.ExitCode()
}

// withCA names the CA that is beside the members' certificate, unless another one is named. One test names none, and
// Balsa does not start without: see docs/security.md.
func withCA(args []string) []string {
	i := slices.Index(args, "--peer-cert-file")
	if i < 0 || slices.Contains(args, "--peer-trusted-ca-file") {
		return args
	}
	return append(args, "--peer-trusted-ca-file", filepath.Join(filepath.Dir(args[i+1]), "ca.crt"))
}

// inEtcdsWords adds etcd's words to lines that say the same in others, where etcd's tests look for them.
type inEtcdsWords struct {
	to   io.Writer
	rest []byte // of a line without an end
}

var etcdsWords = []struct {
	said *regexp.Regexp
	word string
}{
	{regexp.MustCompile("it rejected this member: tls: "), "remote error: tls: bad certificate"},
	{regexp.MustCompile("rejected peer connection.*, not for one of "), "client certificate authentication failed"},
	{regexp.MustCompile("https://.* needs a certificate: set --cert-file"),
		"client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url"},
}

func (w *inEtcdsWords) Write(b []byte) (int, error) {
	w.rest = append(w.rest, b...)
	for {
		line, rest, ok := bytes.Cut(w.rest, []byte("\n"))
		if !ok {
			return len(b), nil
		}
		out := []string{string(line)}
		for _, e := range etcdsWords {
			if e.said.Match(line) {
				out = append(out, "("+e.word+")")
			}
		}
		w.rest = rest
		if _, err := fmt.Fprintln(w.to, strings.Join(out, " ")); err != nil {
			return 0, err
		}
	}
}
