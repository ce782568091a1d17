package conformance

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// dynamicCluster is a cluster whose membership changes. Its members are n0, n1 and so on.
type dynamicCluster struct {
	name    string
	servers []*proctest.Member
	ids     map[string]string // member IDs by name, as etcdctl prints them
}

// dynamicMembersMax is how many members such a cluster can have over time.
const dynamicMembersMax = 7

func newDynamicCluster(t *testing.T, name string, program []string, flags ...string) *dynamicCluster {
	servers := newServers(t, slices.Concat(program, flags)...)
	for i := range dynamicMembersMax {
		servers.Add(t, fmt.Sprintf("%s-n%d", name, i))
	}
	return &dynamicCluster{name: name, servers: servers.Members, ids: map[string]string{}}
}

func (c *dynamicCluster) client(i int) string { return c.servers[i].Client }
func (c *dynamicCluster) peer(i int) string   { return c.servers[i].Peer }

// start starts or restarts a member.
func (c *dynamicCluster) start(t *testing.T, i int, state string, members ...int) {
	t.Helper()
	var initial []*proctest.Member
	for _, k := range members {
		initial = append(initial, c.servers[k])
	}
	c.servers[i].SetInitialCluster(initial...)
	c.servers[i].SetFlag("--initial-cluster-state", state)
	c.servers[i].Start(t)
}

// kill kills a member's process. Its disk loses nothing.
func (c *dynamicCluster) kill(i int) { c.servers[i].Kill() }

// ctl runs etcdctl against the given members. In the arguments, {n1} stands for that member's ID, and {n1.peer} and
// {n1.client} for its addresses.
func (c *dynamicCluster) ctl(t *testing.T, at []int, args ...string) result {
	t.Helper()
	var endpoints []string
	for _, i := range at {
		endpoints = append(endpoints, c.client(i))
	}
	filled := slices.Clone(args)
	for k := range filled {
		for i := range dynamicMembersMax {
			n := fmt.Sprintf("n%d", i)
			for what, is := range map[string]string{n: c.ids[n], n + ".peer": c.peer(i), n + ".client": c.client(i)} {
				filled[k] = strings.ReplaceAll(filled[k], "{"+what+"}", is)
			}
		}
	}
	return etcdctl(t, "3.7", strings.Join(endpoints, ","), "", filled...)
}

// settleTime is how long etcd must be connected to its members before it allows a membership change.
const settleTime = 6 * time.Second

var (
	hexID = regexp.MustCompile(`\b[0-9a-f]{11,16}\b`)
	// etcdctl prints IDs with %16x, so an ID with a leading zero gets an extra space.
	paddedID = regexp.MustCompile(`(Member|cluster) +`)
)

// parseIDs records the IDs in a member list.
func (c *dynamicCluster) parseIDs(list string) {
	for line := range strings.Lines(list) {
		fields := strings.Split(line, ", ")
		for i := range dynamicMembersMax {
			if len(fields) > 3 && fields[3] == c.peer(i) {
				c.ids[fmt.Sprintf("n%d", i)] = fields[0]
			}
		}
	}
}

// masked replaces what differs between clusters: IDs, addresses, and the order of the members, which is that of
// their IDs.
func (c *dynamicCluster) masked(r result) result {
	mask := func(s string) string {
		for n, id := range c.ids {
			s = strings.ReplaceAll(s, id, n+".id")
		}
		for i := range dynamicMembersMax {
			s = strings.ReplaceAll(s, c.client(i), fmt.Sprintf("n%d.client", i))
			s = strings.ReplaceAll(s, c.peer(i), fmt.Sprintf("n%d.peer", i))
		}
		s = hexID.ReplaceAllString(strings.ReplaceAll(s, c.name+"-", ""), "ID")
		s = paddedID.ReplaceAllString(s, "$1 ")
		s = regexp.MustCompile(`took = .*`).ReplaceAllString(s, "took =")
		lines := strings.Split(s, "\n")
		for k, line := range lines {
			if value, ok := strings.CutPrefix(line, `ETCD_INITIAL_CLUSTER="`); ok {
				members := strings.Split(strings.TrimSuffix(value, `"`), ",")
				slices.Sort(members)
				lines[k] = `ETCD_INITIAL_CLUSTER="` + strings.Join(members, ",") + `"`
			}
		}
		slices.Sort(lines)
		return strings.Join(lines, "\n")
	}
	m := result{r.stdout, r.stderr, r.code}.masked("ENDPOINT")
	return result{mask(m.stdout), mask(m.stderr), m.code}
}

// TestMasked: two clusters do not differ because of their IDs, whatever their leading digits.
func TestMasked(t *testing.T) {
	for _, ids := range [][2]string{{"8e9e05c52164694d", "cdf818194e3a8c32"}, {" e9e05c52164694d", "cdf818194e3a8c32"},
		{"8e9e05c52164694d", "  f818194e3a8c32"}} {
		c := newDynamicCluster(t, "masked", balsaServer())
		c.ids["n3"] = strings.TrimLeft(ids[0], " ")
		got := c.masked(result{stdout: "Member " + ids[0] + " added to cluster " + ids[1] + "\n"}).stdout
		if !strings.Contains(got, "Member n3.id added to cluster ID") {
			t.Errorf("member %q, cluster %q: %q", ids[0], ids[1], got)
		}
	}
}

// twins are an etcd cluster and a Balsa cluster that get the same changes.
type twins struct {
	*testing.T
	etcd, balsa *dynamicCluster
}

func (tw twins) each(do func(*dynamicCluster)) {
	var both sync.WaitGroup
	both.Go(func() { do(tw.etcd) })
	both.Go(func() { do(tw.balsa) })
	both.Wait()
}

// expect runs a command against both, and compares the output. If differ is set, it explains why the texts may differ,
// and only the exit codes are compared.
func (tw twins) expect(at []int, differ string, args ...string) {
	tw.Helper()
	var want, got result
	tw.each(func(c *dynamicCluster) {
		r := c.ctl(tw.T, at, args...)
		until := time.Now().Add(waitTimeout)
		for strings.Contains(r.stderr, "etcdserver: unhealthy cluster") && time.Now().Before(until) {
			// While the host is stalled, members lose contact and reject changes.
			time.Sleep(100 * time.Millisecond)
			r = c.ctl(tw.T, at, args...)
		}
		if c == tw.etcd {
			want = r
		} else {
			got = r
		}
	})
	if args[0] == "member" && args[1] == "add" {
		tw.each(func(c *dynamicCluster) { c.parseIDs(c.ctl(tw.T, at, "member", "list").stdout) })
	}
	want, got = tw.etcd.masked(want), tw.balsa.masked(got)
	if want.code != got.code || differ == "" && want != got {
		tw.Errorf("etcdctl %q\n--- from etcd:\n%s\n--- from Balsa:\n%s", args, want, got)
	}
}

// settle waits until the output of a command against a member has the given number of lines that contain text.
func (tw twins) settle(at, lines int, text string, args ...string) {
	tw.Helper()
	tw.each(func(c *dynamicCluster) {
		deadline := time.Now().Add(startTime)
		for {
			r := c.ctl(tw.T, []int{at}, args...)
			if m := c.masked(r); strings.Count(m.stdout+m.stderr, text) == lines {
				return
			}
			if time.Now().After(deadline) {
				tw.Errorf("%s: etcdctl %q does not come to %d times %q:\n%s", c.name, args, lines, text, r)
				return
			}
			time.Sleep(100 * time.Millisecond)
		}
	})
}

// TestMemberChanges uses etcdctl to take an etcd cluster and a Balsa cluster from three members to five and back to
// three. It compares etcdctl's output.
func TestMemberChanges(t *testing.T) {
	tw := twins{t,
		newDynamicCluster(t, "etcdm", []string{etcdProgram()}, "--unsafe-no-fsync", "--log-level=error"),
		newDynamicCluster(t, "balsam", []string{balsaProgram, "server"}),
	}
	first := []int{0}
	tw.each(func(c *dynamicCluster) {
		for i := range 3 {
			c.start(t, i, "new", 0, 1, 2)
		}
	})
	tw.settle(0, 3, ", started, ", "member", "list")
	tw.each(func(c *dynamicCluster) { c.parseIDs(c.ctl(t, first, "member", "list").stdout) })
	if t.Failed() {
		return
	}
	tw.expect(first, "", "member", "list")
	tw.expect([]int{0, 1, 2}, "", "endpoint", "health", "--write-out=simple")

	// These changes are rejected.
	tw.expect(first, "", "member", "remove", "1234567890abcdef")
	tw.expect(first, "", "member", "promote", "1234567890abcdef")
	tw.expect(first, "", "member", "update", "1234567890abcdef", "--peer-urls=http://127.0.0.1:1")
	tw.expect(first, "", "member", "promote", "{n1}")
	tw.expect(first, "", "member", "add", "n9", "--peer-urls=no address")
	tw.expect(first, "", "member", "add", "n9")
	tw.expect(first, "", "member", "update", "{n1}", "--peer-urls={n2.peer}")
	tw.expect([]int{0, 1, 2}, "", "move-leader", "1234567890abcdef")

	time.Sleep(settleTime)
	tw.expect(first, "", "member", "add", "n9", "--peer-urls={n1.peer}")

	// A learner is added, started and promoted.
	tw.expect(first, "", "member", "add", "n3", "--learner", "--peer-urls={n3.peer}")
	tw.expect(first, "", "member", "list")
	tw.expect(first, "", "member", "promote", "{n3}")
	tw.each(func(c *dynamicCluster) { c.start(t, 3, "existing", 0, 1, 2, 3) })
	tw.settle(0, 4, ", started, ", "member", "list")
	tw.expect(first, "", "member", "list")
	tw.settle(3, 1, "not supported for learner", "get", "a") // the member itself knows that it is a learner
	tw.expect([]int{3}, "", "get", "a")
	tw.each(func(c *dynamicCluster) {
		for range 100 {
			if c.ctl(t, first, "member", "promote", "{n3}").code == 0 {
				return
			}
			time.Sleep(100 * time.Millisecond)
		}
		t.Errorf("%s: n3 is not promoted", c.name)
	})
	tw.expect(first, "", "member", "list")
	tw.expect([]int{3}, "", "put", "a", "1")
	tw.expect(first, "", "member", "promote", "{n3}")

	time.Sleep(settleTime)

	// A voter is added and started.
	tw.expect(first, "", "member", "add", "n4", "--peer-urls={n4.peer}")
	tw.each(func(c *dynamicCluster) { c.start(t, 4, "existing", 0, 1, 2, 3, 4) })
	tw.settle(0, 5, ", started, ", "member", "list")
	tw.settle(0, 5, ", false", "member", "list")
	tw.expect(first, "", "member", "list")
	tw.expect([]int{4}, "", "get", "a")
	tw.expect([]int{0, 1, 2, 3, 4}, "", "endpoint", "health", "--write-out=simple")

	time.Sleep(settleTime)

	// One member's peer URL is updated, and two members are removed.
	tw.expect(first, "", "member", "update", "{n4}", "--peer-urls=http://127.0.0.1:1")
	tw.expect(first, "", "member", "list")
	tw.expect(first, "", "member", "remove", "{n4}")
	tw.expect(first, "", "member", "remove", "{n4}")
	tw.expect(first, "", "member", "remove", "{n3}")
	tw.expect(first, "", "member", "list")
	tw.expect(first, "", "get", "a")
	tw.each(func(c *dynamicCluster) { // both have exited on their own, or soon will
		c.kill(3)
		c.kill(4)
	})

	// Leadership is transferred to each member in turn.
	for i := range 3 {
		tw.each(func(c *dynamicCluster) {
			leader := c.leader(t, 0, 1, 2)
			if r := c.ctl(t, []int{leader}, "move-leader", fmt.Sprintf("{n%d}", i)); r.code != 0 && leader != i {
				t.Errorf("%s: the lead is not moved from n%d to n%d: %v", c.name, leader, i, r)
			}
			if got := c.leader(t, 0, 1, 2); got != i {
				t.Errorf("%s: n%d leads, and not n%d", c.name, got, i)
			}
		})
	}
}

// leader returns the member that reports itself as the leader.
func (c *dynamicCluster) leader(t *testing.T, members ...int) int {
	t.Helper()
	for range 200 {
		for _, i := range members {
			r := c.ctl(t, []int{i}, "endpoint", "status", "--write-out=json")
			is := regexp.MustCompile(`"member_id":(\d+)`).FindStringSubmatch(r.stdout)
			if is != nil && strings.Contains(r.stdout, `"leader":`+is[1]+",") {
				return i
			}
		}
		time.Sleep(50 * time.Millisecond)
	}
	t.Fatalf("%s has no leader", c.name)
	return 0
}

// TestMemberChangesUnderKills takes Balsa from three members to five and to three others, while official clients
// write. At every step a member is killed, and started again. In the end every acknowledged write is there.
func TestMemberChangesUnderKills(t *testing.T) {
	c := newDynamicCluster(t, "balsak", []string{balsaProgram, "server"})
	members := []int{0, 1, 2}
	states := map[int][]int{}
	for i := range 3 {
		states[i] = members
		c.start(t, i, "new", members...)
	}
	c.await(t, 0, func(r result) bool { return strings.Count(r.stdout, ", started, ") == 3 })
	w := c.write(t)
	defer w.stopAndWait()

	random := rand.New(rand.NewPCG(*firstSeed, 0))
	crash := func() {
		i := members[random.IntN(len(members))]
		c.kill(i)
		time.Sleep(time.Duration(random.IntN(300)) * time.Millisecond)
		state := "existing"
		if len(states[i]) == 3 {
			state = "new" // the flags of its first start; it still has its data directory
		}
		c.start(t, i, state, states[i]...)
	}
	// step makes a change while a member crashes, and retries it if necessary. At the end the member list must have the
	// given length.
	step := func(want int, args ...string) {
		t.Helper()
		var crashed sync.WaitGroup
		crashed.Go(crash)
		defer crashed.Wait()
		for range 100 {
			r := c.ctl(t, members, args...)
			list := c.ctl(t, members, "member", "list").stdout
			c.parseIDs(list)
			if args[1] == "promote" && r.code == 0 || args[1] != "promote" && strings.Count(list, "\n") == want {
				return
			}
			time.Sleep(100 * time.Millisecond)
		}
		t.Errorf("etcdctl %q does not come to an end", args)
	}
	join := func(i int) {
		states[i] = append(slices.Clone(members), i)
		c.start(t, i, "existing", states[i]...)
		members = states[i]
	}
	for round := range 2 {
		before := w.count()
		step(4, "member", "add", "n3", "--learner", "--peer-urls={n3.peer}")
		join(3)
		step(4, "member", "promote", "{n3}")
		step(5, "member", "add", "n4", "--peer-urls={n4.peer}")
		join(4)
		c.await(t, 4, func(r result) bool { return strings.Count(r.stdout, ", started, ") == 5 })
		if round == 0 { // this round removes the new members again, the next one the old ones
			members = []int{0, 1, 2, 3}
			step(4, "member", "remove", "{n4}")
			members = []int{0, 1, 2}
			step(3, "member", "remove", "{n3}")
			c.wipe(t, 3)
			c.wipe(t, 4)
		} else {
			members = []int{1, 2, 3, 4}
			step(4, "member", "remove", "{n0}")
			members = []int{2, 3, 4}
			step(3, "member", "remove", "{n1}")
			c.wipe(t, 0)
			c.wipe(t, 1)
		}
		if after := w.count(); after == before {
			t.Errorf("nothing was written during round %d", round)
		}
	}
	w.stopAndWait()
	w.check(t, members)
	for _, i := range members {
		r := c.ctl(t, []int{i}, "endpoint", "health")
		if r.code != 0 {
			t.Errorf("n%d at the end: %v", i, r)
		}
	}
}

// await waits until the member list that etcdctl gets from one member satisfies enough.
func (c *dynamicCluster) await(t *testing.T, at int, enough func(result) bool) {
	t.Helper()
	var r result
	for deadline := time.Now().Add(startTime); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		if r = c.ctl(t, []int{at}, "member", "list"); enough(r) {
			c.parseIDs(r.stdout)
			return
		}
	}
	t.Fatalf("%s, at n%d: %v", c.name, at, r)
}

// wipe stops a removed member, if it has not exited on its own, and deletes its data directory.
func (c *dynamicCluster) wipe(t *testing.T, i int) {
	c.kill(i)
	if err := os.RemoveAll(c.servers[i].Dir); err != nil {
		t.Error(err)
	}
	delete(c.ids, fmt.Sprintf("n%d", i))
}

// writers are official clients that write one key after the other.
type writers struct {
	c       *dynamicCluster
	stop    context.CancelFunc
	all     sync.WaitGroup
	mu      sync.Mutex
	written map[string]string // the acknowledged writes
}

func (c *dynamicCluster) write(t *testing.T) *writers {
	ctx, cancel := context.WithCancel(t.Context())
	w := &writers{c: c, stop: cancel, written: map[string]string{}}
	var endpoints []string
	for i := range dynamicMembersMax {
		endpoints = append(endpoints, c.client(i))
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, DialTimeout: waitTimeout, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	for n := range 4 {
		w.all.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				key, value := fmt.Sprintf("/%d/%d", n, i), fmt.Sprint(rand.Uint64())
				try, done := context.WithTimeout(ctx, 2*time.Second)
				if _, err := client.Put(try, key, value); err == nil { // after an error the outcome is unknown
					w.mu.Lock()
					w.written[key] = value
					w.mu.Unlock()
				}
				done()
			}
		})
	}
	return w
}

func (w *writers) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.written)
}

func (w *writers) stopAndWait() {
	w.stop()
	w.all.Wait()
}

// check verifies that every member has all acknowledged writes.
func (w *writers) check(t *testing.T, members []int) {
	t.Helper()
	for _, i := range members {
		client, err := clientv3.New(clientv3.Config{Endpoints: []string{w.c.client(i)}, DialTimeout: waitTimeout,
			MaxCallRecvMsgSize: 1 << 30})
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		r, err := client.Get(t.Context(), "/", clientv3.WithPrefix())
		if err != nil {
			t.Fatal(err)
		}
		has := map[string]string{}
		for _, kv := range r.Kvs {
			has[string(kv.Key)] = string(kv.Value)
		}
		lost := 0
		for key, value := range w.written {
			if has[key] != value {
				lost++
			}
		}
		if lost > 0 {
			t.Errorf("n%d lacks %d of %d acknowledged writes", i, lost, len(w.written))
		}
	}
	say("members changed under kills: %d acknowledged writes, all there", len(w.written))
}
