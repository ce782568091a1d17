package conformance

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"os/exec"
	"strings"
	"testing"
)

// TestPatroni runs patroni/program.py, which uses Patroni's own client. It runs against etcd, and against Balsa while
// members are killed and leadership is transferred.
func TestPatroni(t *testing.T) {
	t.Parallel()
	python := pythonWithPatroni()
	if python == "" {
		t.Skip("Patroni is not installed (on Debian: apt-get install patroni)")
	}
	runPatroni(t, python, etcd(t).endpoints(), func() {})
	c := newDynamicCluster(t, "patroni", balsaServer())
	c.startThree(t)
	runPatroni(t, python, strings.Join([]string{c.client(0), c.client(1), c.client(2)}, ","), func() { c.disturb(t) })
}

// pythonWithPatroni returns a Python that has Patroni, or "". Debian's packages work only with Debian's own Python.
func pythonWithPatroni() string {
	for _, python := range []string{"python3", "/usr/bin/python3"} {
		if exec.Command(python, "-c", "import patroni.dcs.etcd3").Run() == nil {
			return python
		}
	}
	return ""
}

// runPatroni runs the program, and calls meanwhile once the program is the leader.
func runPatroni(t *testing.T, python, endpoints string, meanwhile func()) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), *faultTime+5*waitTimeout)
	defer cancel()
	program := exec.CommandContext(ctx, python, append([]string{"patroni/program.py"},
		strings.Split(endpoints, ",")...)...)
	var log bytes.Buffer
	program.Stderr = &log
	in, err := program.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := program.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := program.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewReader(out)
	if line, _ := lines.ReadString('\n'); line == "ready\n" {
		meanwhile()
		io.WriteString(in, "go on\n")
	}
	rest, _ := io.ReadAll(lines)
	if err := program.Wait(); err != nil || string(rest) != "done\n" {
		t.Errorf("at %s: %v\n%s%.5000s", endpoints, err, rest, log.String())
	}
}
