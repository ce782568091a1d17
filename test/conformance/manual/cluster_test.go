package manual

import (
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// cluster has the example hosts of one procedure.
type cluster struct {
	t              *testing.T
	manual         *manual
	n1, n2, n3, n4 *host
	initial        []*host           // n1 to n3
	examples       map[string]string // the substitutions that are the same on all hosts
	scheme         string            // of the test's own requests
	credentials    string            // flags of the test's own requests
}

func newCluster(t *testing.T, m *manual) *cluster {
	c := &cluster{t: t, manual: m, scheme: "http", examples: map[string]string{
		"/app/":             "/app/", // a key
		"s3://backups/prod": "file://" + t.TempDir(),
	}}
	for _, ip := range []string{"10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.5", "10.0.0.6", "10.0.0.9"} {
		c.examples[ip+":2379"], c.examples[ip+":2380"] = loopback.Address(t), loopback.Address(t)
		c.examples[ip], _, _ = net.SplitHostPort(c.examples[ip+":2379"])
	}
	c.n1, c.n2, c.n3, c.n4 = newHost(c, 1), newHost(c, 2), newHost(c, 3), newHost(c, 4)
	c.initial = []*host{c.n1, c.n2, c.n3}
	return c
}

// bootstrap starts the initial members with n1's command, and writes a key.
func (c *cluster) bootstrap(command string) {
	c.serveAll(command)
	c.awaitVoters(c.initial...)
	c.n1.put("first")
}

// bootstrapUnits is bootstrap with the shipped systemd unit.
func (c *cluster) bootstrapUnits(settings string) {
	for _, h := range c.initial {
		h.installUnit(settings)
	}
	c.bootstrap(c.n1.execStart("balsa"))
}

func (c *cluster) serveAll(command string) {
	for _, h := range c.initial {
		h.serve(h.adapt(command, c.n1))
	}
}

// client returns a command of the test's own against this host's member.
func (h *host) client(args string) string {
	return fmt.Sprintf("balsa %s --endpoints %s://%s:2379 %s", args, h.scheme, h.ip, h.credentials)
}

// await repeats a command until it succeeds with an output that ok accepts.
func (h *host) await(command string, ok func(out string) bool) {
	h.t.Helper()
	for start := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		out, err := h.try(command)
		if err == nil && ok(out) {
			return
		}
		if time.Since(start) > proctest.Timeout || h.server.Exited() {
			h.t.Fatalf("%s$ %s\nunexpected result (error: %v, server exited: %t):\n%s",
				h.name, command, err, h.server.Exited(), out)
		}
	}
}

func anyOutput(string) bool { return true }

// put sets the one key of the tests.
func (h *host) put(value string) {
	h.t.Helper()
	h.await(h.client("put /app/key "+value), anyOutput)
}

// expect fails unless the first successful read of the key has the value.
func (h *host) expect(value string) {
	h.t.Helper()
	h.await(h.client("get /app/key --print-value-only"), func(out string) bool {
		h.contains(out, value)
		return true
	})
}

// rejects fails unless the command fails with the message.
func (h *host) rejects(command, message string) {
	h.t.Helper()
	out, err := h.try(command)
	if err == nil {
		h.t.Fatalf("%s$ %s\nsucceeded, but must fail:\n%s", h.name, command, out)
	}
	h.contains(out, message)
}

func (c *cluster) contains(out, want string) {
	c.t.Helper()
	if !strings.Contains(out, want) {
		c.t.Fatalf("want %q in:\n%s", want, out)
	}
}

// awaitVoters waits until each of the hosts lists exactly these hosts as members, all of them voters.
func (c *cluster) awaitVoters(hosts ...*host) {
	c.t.Helper()
	var names []string
	for _, h := range hosts {
		names = append(names, h.name)
	}
	for _, h := range hosts {
		h.awaitMembers(names...)
	}
}

// awaitMembers waits for a sorted list of members, in which a learner is "NAME (learner)".
func (h *host) awaitMembers(want ...string) {
	h.t.Helper()
	h.await(h.client("members list -w json"), func(out string) bool {
		var list struct {
			Members []struct {
				Name      string
				IsLearner bool
			}
		}
		check(h.t, json.Unmarshal([]byte(out), &list))
		var names []string
		for _, m := range list.Members {
			if m.IsLearner {
				m.Name += " (learner)"
			}
			names = append(names, m.Name)
		}
		slices.Sort(names)
		return slices.Equal(names, want)
	})
}
