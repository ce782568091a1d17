package conformance

import (
	"strings"
	"testing"
)

// TestStartedAlone: all members are killed, and one starts again. etcdctl gets no value from it that is older than
// what it has served. It gets the reason instead. Once a second member runs, it gets the value.
func TestStartedAlone(t *testing.T) {
	all := []int{0, 1, 2}
	c := newChanging(t, "alone", []string{balsaProgram, "server"})
	for _, i := range all {
		c.start(t, i, "new", all...)
	}
	if r := c.ctl(t, all, "put", "foo", "v1"); r.code != 0 {
		t.Fatal(r)
	}
	for _, i := range all {
		if r := c.ctl(t, []int{i}, "get", "foo"); r.code != 0 { // now the member has shown the value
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
		last := r.stderr[strings.LastIndex(strings.TrimSpace(r.stderr), "\n")+1:] // without the log of the client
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
