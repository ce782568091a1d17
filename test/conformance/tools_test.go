package conformance

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// The scripts in testdata/tools run twice: with etcd's three binaries, and with links to Balsa under their names. Each
// line is a shell command, whose standard output, errors and exit code must agree. "stop" and "start" control the
// server. These variables are set:
//
//	ETCDCTL_ENDPOINTS, AT  the server's client URL
//	DATA, MEMBER           its data directory, and the flags that restore it
//	ETCD_AT, ETCD_FILES    the client URL and the working directory of etcd's side, to compare exact IDs and sizes
//	REAL                   the directory with etcd's binaries
//	OFFLINE                etcdutl on etcd's side, and etcdctl on Balsa's, for the commands of etcdctl 3.5
//	EXACT                  on Balsa's side, the flag with which a restore keeps the revisions, as etcd's does
//	FREE1 to FREE4         URLs at which nothing listens
const toolScripts = "testdata/tools/*.txt"

// toolSide is one of the two installations.
type toolSide struct {
	dir    string
	server *proctest.Member
	at     string
	env    []string
}

func newToolSide(t *testing.T, binary func(name string) string) *toolSide {
	s := &toolSide{dir: t.TempDir()}
	for _, name := range []string{"etcd", "etcdctl", "etcdutl"} {
		noError(t, os.Symlink(binary(name), filepath.Join(s.dir, name)))
	}
	servers := proctest.NewCluster(t, t.TempDir(), filepath.Join(s.dir, "etcd"), "--bcrypt-cost=4", "--max-learners=3")
	s.server = servers.AddInitial(t, "one")[0]
	servers.Start(t)
	servers.AwaitReady(t)
	s.at = s.server.Flag("--listen-client-urls")
	s.env = append(os.Environ(), "PATH="+s.dir+":"+os.Getenv("PATH"), "ETCDCTL_ENDPOINTS="+s.at, "AT="+s.at,
		"DATA="+s.server.Dir,
		fmt.Sprintf("MEMBER=--name one --initial-cluster one=%s --initial-advertise-peer-urls %[1]s",
			s.server.Flag("--initial-advertise-peer-urls")))
	for i := range 4 {
		s.env = append(s.env, fmt.Sprintf("FREE%d=%s", i+1, loopback(servers.Port(t))))
	}
	return s
}

func realTool(name string) string { return filepath.Join(programs, name+"-3.7") }

// toolFunctions are available in every line. "upto N COMMAND" stops a command after N lines of output. After a timeout,
// await prints the directory, which differs between the sides.
const toolFunctions = `set -o pipefail
at() { ETCDCTL_ENDPOINTS=$1 etcdctl "${@:2}"; }
id() { etcdctl member list | grep -- "$1" | cut -d, -f1; }
await() { local end=$((SECONDS+40)); while ((SECONDS<end)); do eval "$1" &>/dev/null && return; sleep 0.1; done; pwd; }
upto() { : >out; "${@:2}" <&0 >out & await "(( \$(wc -l <out) >= $1 ))"; kill $!; wait $!; echo $?; head -$1 out; }
`

func (s *toolSide) run(t *testing.T, line string, etcd *toolSide) result {
	ctx, cancel := context.WithTimeout(t.Context(), 4*waitTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-c", toolFunctions+line)
	cmd.Dir, cmd.SysProcAttr = s.dir, &syscall.SysProcAttr{Setpgid: true}
	cmd.Env = append(s.env, "ETCD_AT="+etcd.at, "ETCD_FILES="+etcd.dir, "REAL="+etcd.dir)
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	var stdout, stderr strings.Builder
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); ctx.Err() != nil || cmd.ProcessState == nil {
		t.Errorf("%s: %v", line, err)
	}
	mask := func(text string) string {
		if !strings.Contains(line, "$ETCD_") {
			text = clusterSpecific.ReplaceAllString(strings.ReplaceAll(text, s.server.Dir, "DATA"), "#")
		}
		return durations.ReplaceAllString(text, "TIME")
	}
	return result{mask(stdout.String()), mask(logsAndHelp.ReplaceAllString(stderr.String(), "")),
		cmd.ProcessState.ExitCode()}
}

var (
	clusterSpecific = regexp.MustCompile(` *\b[0-9a-f]{12,20}\b|\.1:\d+|(raft_term":|RaftTerm" : )\d+`)
	logsAndHelp     = regexp.MustCompile(`(?m)^(\{"level":|\d{4}-\d\d-\d\dT|stty: |/bin/stty: ).*\n|(?s)^Usage:\n.*`)
)

func toolLines(t *testing.T, pattern string) (lines []string) {
	files, err := filepath.Glob(pattern)
	noError(t, err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		noError(t, err)
		lines = append(lines, strings.Split(strings.ReplaceAll(string(text), "\n\t", " "), "\n")...)
	}
	return slices.DeleteFunc(lines, func(line string) bool { return line == "" || line[0] == '#' })
}

func TestTools(t *testing.T) {
	files, err := filepath.Glob(toolScripts)
	noError(t, err)
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			t.Parallel()
			etcd, balsa := newToolSide(t, realTool), newToolSide(t, func(string) string { return balsaProgram })
			etcd.env = append(etcd.env, "OFFLINE=etcdutl")
			balsa.env = append(balsa.env, "OFFLINE=etcdctl", "EXACT=--exact-copy")
			for _, line := range toolLines(t, file) {
				compareTools(t, line, etcd, balsa)
			}
		})
	}
}

func compareTools(t *testing.T, line string, etcd, balsa *toolSide) {
	var results [2]result
	var both sync.WaitGroup
	for i, s := range []*toolSide{etcd, balsa} {
		switch line {
		case "stop":
			s.server.Signal(syscall.SIGTERM)
			<-s.server.Done()
		case "start":
			s.server.Start(t)
			s.server.AwaitReady(t)
		default:
			both.Go(func() { results[i] = s.run(t, line, etcd) })
		}
	}
	both.Wait()
	if want, got := results[0], results[1]; want != got || strings.Contains(want.stderr, "bash: ") {
		t.Errorf("%s\n--- etcd: %s--- Balsa: %s", line, want, got)
	} else if testing.Verbose() {
		t.Logf("%s\n%s", line, got)
	}
}

var (
	listedCommand = regexp.MustCompile(`(?m)^([a-z-]+)\t`)
	listedFlag    = regexp.MustCompile(`(?m)^ +(?:-\w, )?(--[a-z-]+)`)
)

// TestToolsAreCovered: the scripts use every command and flag of the real tools.
func TestToolsAreCovered(t *testing.T) {
	lines := toolLines(t, toolScripts)
	require := func(path []string, flag string) {
		pattern := regexp.MustCompile(strings.Join(path, " ") + `\b.*` + flag + `([ =;]|$)`)
		if !slices.ContainsFunc(lines, pattern.MatchString) {
			t.Errorf("no line of %s has: %s %s", toolScripts, strings.Join(path, " "), flag)
		}
	}
	list := func(item *regexp.Regexp, tool string, args ...string) [][]string {
		out, err := exec.Command(realTool(tool), args...).Output()
		noError(t, err)
		own, _, _ := strings.Cut(string(out), "Global Flags:")
		return item.FindAllStringSubmatch(own, -1)
	}
	visited := 0
	for queue := [][]string{{"etcdctl"}, {"etcdutl"}}; len(queue) > 0; queue, visited = queue[1:], visited+1 {
		path := queue[0]
		if require(path, ""); slices.Contains(path, "help") {
			continue
		}
		for _, flag := range list(listedFlag, path[0], slices.Concat(path[1:], []string{"--help"})...) {
			if flag[1] != "--help" {
				require(path, flag[1])
			}
		}
		complete := slices.Concat([]string{"__complete"}, path[1:], []string{""})
		for _, sub := range list(listedCommand, path[0], complete...) {
			if sub[1][0] != '-' {
				queue = append(queue, append(slices.Clip(path), sub[1]))
			}
		}
	}
	global := list(listedFlag, "etcdctl", "options")
	for _, flag := range global {
		require([]string{"etcdctl"}, flag[1])
	}
	if visited < 70 || len(global) < 20 {
		t.Errorf("found only %d commands and %d global flags: has the help changed?", visited, len(global))
	}
}
