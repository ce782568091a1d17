package e2e

import (
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/testkit/script"
)

// TestTranscripts runs commands against a one-member cluster, and compares their whole output.
func TestTranscripts(t *testing.T) {
	script.Run(t, "testdata/*.txt", func(t *testing.T) func(script.Command) string {
		t.Parallel()
		d := startDev(t, filepath.Join(t.TempDir(), "data"), 1, nil, "--nodes", "1")
		ports := strings.NewReplacer(fmt.Sprint(d.port), "PORT1", fmt.Sprint(d.port+1), "PEER1")
		return func(cmd script.Command) string {
			env := append([]string{"BALSA_ENDPOINTS=" + d.endpoints()}, cmd.List("env")...)
			args := []string{cmd.Name}
			for _, arg := range cmd.Args {
				args = append(args, strings.ReplaceAll(arg, "PEER1", fmt.Sprint(d.port+1)))
			}
			got := tryWith(t, env, cmd.Text("stdin", ""), args...)
			text := got.out + got.err
			if got.code != cli.ExitOK {
				text += fmt.Sprintf("exit code %d\n", got.code)
			}
			return ports.Replace(steady(text)) // the digits of a port may be part of an ID
		}
	})
}

// These expressions match what differs from run to run, only where it appears.
var (
	jsonSizes = regexp.MustCompile(`"(dbSize|dbSizeInUse|dbSizeQuota|raftIndex|raftAppliedIndex)":\d+`)
	// The leader pins its peer key beside the entries that make it ready.
	firstIndexes = regexp.MustCompile(`(\| 1 +\| )[34]( +\| )[34]( +\| +\|)|(, false, 1, )[34](, )[34](, )`)
	memberIDs    = regexp.MustCompile(`\b[0-9a-f]{10,16}\b`)
	goVersion    = regexp.MustCompile(`(?m)^(Go Version|Go OS/Arch|Git SHA): .*$`)
)

func steady(text string) string {
	text = jsonSizes.ReplaceAllString(text, `"$1":N`)
	text = firstIndexes.ReplaceAllString(text, "${1}${4}N${2}${5}N${3}${6}")
	text = memberIDs.ReplaceAllStringFunc(text, func(id string) string {
		if id == "3ffc10ea47b3dffa" { // n1
			return id
		}
		return "ID"
	})
	return goVersion.ReplaceAllString(text, "$1: ...")
}

// TestEndpoints: the first reachable endpoint is used, however the endpoints are given.
func TestEndpoints(t *testing.T) {
	t.Parallel()
	d := startDev(t, filepath.Join(t.TempDir(), "data"), 1, nil, "--nodes", "1")
	dead := deadAddress(t)
	live := d.endpoints()
	for _, test := range []struct {
		args, env []string
		code      int
	}{
		{args: []string{"--endpoints", live}},
		{args: []string{"--endpoints", "http://" + live}},
		{args: []string{"--endpoints", dead + "," + live}},
		{args: []string{"--endpoints", live}, env: []string{"BALSA_ENDPOINTS=" + dead}},
		{env: []string{"BALSA_ENDPOINTS=" + live, "ETCDCTL_ENDPOINTS=" + dead}},
		{env: []string{"ETCDCTL_ENDPOINTS=" + live}},
		{args: []string{"--endpoints", dead}, code: cli.ExitConnect},
		{args: []string{"--endpoints", "https://" + live}, code: cli.ExitConnect},
		{args: []string{"--endpoints", "nowhere"}, code: cli.ExitInput},
		{args: []string{"--endpoints", ""}, code: cli.ExitInput},
		{env: []string{"ETCDCTL_DIAL_TIMEOUT=soon"}, code: cli.ExitInput},
	} {
		for _, command := range [][]string{{"put", "k", "v"}, {"get", "k"}, {"del", "x"}, {"status"}, {"members"}} {
			got := tryWith(t, test.env, "", append(command, test.args...)...)
			if command[0] == "status" && slices.Contains(test.args, dead+","+live) {
				if got.code != test.code || !strings.Contains(got.err, "1 of the endpoints does not respond") {
					t.Errorf("status hides the dead endpoint: %+v", got)
				}
			} else if got.code != test.code || strings.Count(got.err, "\n") > 1 {
				t.Errorf("%v %v %v: code %d, want %d: %s", test.env, command, test.args, got.code, test.code, got.err)
			}
		}
	}
	want := fmt.Sprintf("Error: cannot reach %s: connection refused (is it running? \"balsa dev\" starts a local "+
		"cluster, --endpoints selects another)\n", dead)
	if got := try(t, "", "get", "k", "--endpoints", dead); got.err != want {
		t.Errorf("got  %swant %s", got.err, want)
	}
}

// deadAddress returns an address on which no server listens.
func deadAddress(t *testing.T) string {
	t.Helper()
	return fmt.Sprintf("127.0.0.1:%d", freePorts(t, 1))
}

// TestSilentServer: an unresponsive server delays a command by no more than the timeout.
func TestSilentServer(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	got := try(t, "", "get", "k", "--endpoints", l.Addr().String(), "--dial-timeout", "50ms")
	if got.code != cli.ExitConnect || !strings.Contains(got.err, "no connection within 50ms") {
		t.Errorf("%+v", got)
	}
}
