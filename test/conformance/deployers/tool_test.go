package deployers

import (
	"context"
	"encoding/json"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// retryPause keeps polling processes from starving the servers.
const retryPause = 250 * time.Millisecond

// tool is a program with its environment.
type tool struct {
	t         *testing.T
	path, dir string
	env       []string
	stdin     string
}

type result struct {
	stdout, stderr string
	err            error
}

func (p tool) with(env ...string) tool {
	p.env = slices.Concat(p.env, env)
	return p
}

// at sets the endpoints.
func (p tool) at(members ...*member) tool {
	var urls []string
	for _, m := range members {
		urls = append(urls, m.settings["advertise-client-urls"])
	}
	return p.with("ETCDCTL_ENDPOINTS=" + strings.Join(urls, ","))
}

// impatient is for a command that may address a member that is down.
func (p tool) impatient() tool {
	return p.with("ETCDCTL_COMMAND_TIMEOUT=5s", "ETCDCTL_DIAL_TIMEOUT=2s")
}

func (p tool) try(args ...string) result {
	ctx, cancel := context.WithTimeout(p.t.Context(), proctest.Timeout)
	defer cancel()
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(ctx, p.path, args...)
	cmd.Dir, cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = p.dir, p.env, strings.NewReader(p.stdin), &stdout, &stderr
	err := cmd.Run()
	return result{strings.TrimSpace(stdout.String()), stderr.String(), err}
}

// notYet matches the rejections of a membership change that follows another too soon.
var notYet = regexp.MustCompile(`etcdserver: (unhealthy cluster|can only promote a learner member which is in sync)`)

// run returns the output of a command that must succeed.
func (p tool) run(args ...string) string {
	p.t.Helper()
	return p.repeat(notYet.MatchString, args)
}

// await is run for a command that may fail at first.
func (p tool) await(args ...string) string {
	p.t.Helper()
	return p.repeat(func(string) bool { return true }, args)
}

func (p tool) repeat(isTransient func(stderr string) bool, args []string) string {
	p.t.Helper()
	for start := time.Now(); ; time.Sleep(retryPause) {
		r := p.try(args...)
		if r.err == nil {
			return r.stdout
		}
		if !isTransient(r.stderr) || time.Since(start) > proctest.Timeout {
			p.t.Fatalf("%s %q: %v\n%s\n%s", p.path, args, r.err, r.stdout, r.stderr)
		}
	}
}

// awaitError repeats a command until it fails with this text.
func (p tool) awaitError(text string, args ...string) {
	p.t.Helper()
	for start := time.Now(); ; time.Sleep(retryPause) {
		r := p.try(args...)
		if r.err != nil && strings.Contains(r.stderr, text) {
			return
		}
		if r.err == nil || time.Since(start) > proctest.Timeout {
			p.t.Fatalf("%s %q: got %+v, want the error %q", p.path, args, r, text)
		}
	}
}

// idOf finds a member in the output of "member list" as scripts do. It returns "" if it is not listed.
func (p tool) idOf(m *member) string {
	p.t.Helper()
	for line := range strings.Lines(p.await("member", "list")) {
		fields := strings.Split(line, ", ")
		if len(fields) != 6 {
			p.t.Fatalf("member list prints %q, want six fields", line)
		}
		if fields[3] == m.peerURL() {
			return fields[0]
		}
	}
	return ""
}

var printedSetting = regexp.MustCompile(`(?m)^ETCD_(\w+)="(.*)"$`)

// add adds m to the cluster, and gives it the settings that the command prints.
func (p tool) add(m *member, flags ...string) {
	p.t.Helper()
	out := p.run(append(m.addArgs(), flags...)...)
	printed := printedSetting.FindAllStringSubmatch(out, -1)
	if len(printed) != 4 {
		p.t.Fatalf("member add prints no four variables:\n%s", out)
	}
	for _, s := range printed {
		m.settings[strings.ReplaceAll(strings.ToLower(s[1]), "_", "-")] = s[2]
	}
}

type status struct {
	Header struct {
		MemberID uint64 `json:"member_id"`
	}
	Leader    uint64
	IsLearner bool
	Errors    []string
}

// status is for a tool with one endpoint.
func (p tool) status() status {
	p.t.Helper()
	var all [1]struct{ Status status }
	check(p.t, json.Unmarshal([]byte(p.await("endpoint", "status", "-w", "json")), &all))
	return all[0].Status
}
