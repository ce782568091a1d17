package conformance

import (
	"strings"
	"testing"
)

// TestStartedAlone: all members are killed, and one restarts. It must not return a value older than one that it has
// already served, so etcdctl gets an error with the reason. Once a second member runs, it gets the value.
func TestStartedAlone(t *testing.T) {
	all := []int{0, 1, 2}
	c := newDynamicCluster(t, "alone", []string{balsaProgram, "server"})
	for _, i := range all {
		c.start(t, i, "new", all...)
	}
	if r := c.ctl(t, all, "put", "foo", "v1"); r.code != 0 {
		t.Fatal(r)
	}
	for _, i := range all {
		if r := c.ctl(t, []int{i}, "get", "foo"); r.code != 0 { // now the member has served the value
			t.Fatal(r)
		}
	}
	for _, i := range all {
		c.kill(i)
	}

	c.start(t, 0, "existing", all...)
	const why = "no leader: this member has not learned the commit index since its start"
	for _, args := range [][]string{{"get", "foo", "--consistency=s"}, {"member", "list", "--consistency=s"}} {
		r := c.ctl(t, []int{0}, append(args, "--command-timeout=5s")...)
		last := r.stderr[strings.LastIndex(strings.TrimSpace(r.stderr), "\n")+1:] // without the client's log
		if r.code == 0 || r.stdout != "" || !strings.Contains(last, why) {
			t.Errorf("etcdctl %s: %v", args, r)
		}
	}
	if r := c.ctl(t, []int{0}, "endpoint", "status"); r.code != 0 || !strings.Contains(r.stdout, why) {
		t.Errorf("etcdctl endpoint status: %v", r)
	}

	c.start(t, 1, "existing", all...)
	if r := c.ctl(t, []int{0}, "get", "foo", "--consistency=s"); r.code != 0 || r.stdout != "foo\nv1\n" {
		t.Errorf("with a majority: %v", r)
	}
}
