package conformance

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// The binaries under test, which TestMain sets. programs is the directory with the real etcd's.
var programs, balsaProgram string

// etcdTwice is for test authors: a test that fails with this flag demands more than etcd does.
var etcdTwice = flag.Bool("etcd-twice", false, "run three members of etcd in place of Balsa's")

func etcdProgram() string                  { return filepath.Join(programs, "etcd-3.7") }
func etcdctlProgram(version string) string { return filepath.Join(programs, "etcdctl-"+version) }

func TestMain(m *testing.M) {
	flag.Parse()
	os.Exit(run(m))
}

// say prints progress. In this directory "go test" shows it even without -v.
func say(format string, args ...any) { fmt.Printf(format+"\n", args...) }

func run(m *testing.M) int {
	dir, err := os.MkdirTemp("", "balsa-conformance-")
	if err != nil {
		fmt.Println(err)
		return 1
	}
	defer os.RemoveAll(dir)
	defer proctest.Cleanup()
	workDir = dir
	if err := build(); err != nil {
		fmt.Println(err)
		return 1
	}
	code := m.Run()
	if everyTest := flag.Lookup("test.run").Value.String() == ""; everyTest && !allNeeded() {
		code = 1
	}
	if err := stopAll(); err != nil {
		say("%v", err)
		code = 1
	}
	return code
}

func build() error {
	script := exec.Command("bash", "build.sh", "etcd-3.7", "etcdctl-3.7", "etcdctl-3.6", "etcdutl-3.7")
	script.Stderr = os.Stderr
	out, err := script.Output()
	if err != nil {
		return fmt.Errorf("build.sh: %w", err)
	}
	programs = strings.TrimSpace(string(out))
	say("etcd and etcdctl are in %s", programs)

	balsaProgram, err = proctest.Binary()
	return err
}
