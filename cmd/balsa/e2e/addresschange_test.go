package e2e

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
)

var movingTime = flag.Duration("moving", 0,
	"for how long the members of TestProcessesMove go on moving; by default once in each way")

// memberAddresses are the addresses of a member, host:port.
type memberAddresses struct{ client, peer string }

// moveTo gives a process new addresses, as a container gets at each start. more are its cluster flags.
func (c *testCluster) moveTo(t *testing.T, p *process, to memberAddresses, more ...string) {
	t.Helper()
	p.Client, p.Peer = to.client, "http://"+to.peer
	p.Args = append([]string{
		"server", "--name", p.Name, "--data-dir", p.Dir, "--heartbeat-interval",
		"50", "--election-timeout", "500",
		"--listen-client-urls", "http://" + p.Client, "--advertise-client-urls", "http://" + p.Client,
		"--listen-peer-urls", p.Peer,
	}, more...)
	c.reconnect(t, p)
}

// awaitListed waits until every member lists all members at their current addresses.
func (c *testCluster) awaitListed(t *testing.T) {
	t.Helper()
	last := ""
	defer func() {
		if t.Failed() {
			t.Log(last)
		}
	}()
	await(t, "every member to be listed at its new address", func() bool {
		return !slices.ContainsFunc(c.processes, func(asked *process) bool {
			last = try(t, "", "members", "-w", "simple", "--endpoints", asked.Client).out
			return slices.ContainsFunc(c.processes,
				func(p *process) bool { return !containsURL(t, last, p.Peer+",") })
		})
	})
}

// moves are the ways to give the members their new addresses after all of them have moved.
var moves = []struct {
	told  string
	flags func(all []*process, p *process) []string
}{
	{"the current members", func(all []*process, p *process) []string {
		var initial []string
		for _, o := range all {
			initial = append(initial, o.Name+"="+o.Peer)
		}
		return []string{"--initial-advertise-peer-urls", p.Peer, "--initial-cluster", strings.Join(initial, ","),
			"--initial-cluster-state", "existing"}
	}},
	{"the current addresses, under other names and another token", func(all []*process, p *process) []string {
		var initial []string
		for i, o := range all {
			initial = append(initial, fmt.Sprintf("x%d=%s/", i, o.Peer))
		}
		return []string{"--name", "other", "--initial-cluster", strings.Join(initial, ","), "--initial-cluster-token",
			"another"}
	}},
	{"the client addresses", func(all []*process, p *process) []string {
		var clients []string
		for _, o := range all {
			clients = append(clients, "http://"+o.Client)
		}
		return []string{"--join", strings.Join(clients, ",")}
	}},
}

// moveAll kills all members and restarts them at new addresses or, with rotate, each at another member's old address.
func (c *testCluster) moveAll(t *testing.T, rotate bool, flags func(all []*process, p *process) []string) {
	t.Helper()
	var to []memberAddresses
	for _, p := range c.processes {
		p.Signal(os.Kill)
		to = append(to, memberAddresses{p.Client, strings.TrimPrefix(p.Peer, "http://")})
		if !rotate {
			to[len(to)-1] = memberAddresses{loopback.Address(t), loopback.Address(t)}
		}
	}
	for i, p := range c.processes {
		p.Kill()
		// All members need their addresses before flags is called: the flags name all addresses.
		p.Client, p.Peer = to[(i+1)%3].client, "http://"+to[(i+1)%3].peer
	}
	for i, p := range c.processes {
		c.moveTo(t, p, to[(i+1)%3], flags(c.processes, p)...)
		p.start(t)
	}
}

// TestProcessesMove: three members repeatedly restart at other addresses, all at once or one by one, while clients
// write. No operator command is needed, and no write is lost.
func TestProcessesMove(t *testing.T) {
	long.Test(t)
	t.Parallel()
	withPasswords(t, testProcessesMove) // a certificate would lack the new addresses
	t.Run("plain", func(t *testing.T) {
		t.Parallel()
		testProcessesMove(t)
	})
}

func testProcessesMove(t *testing.T) {
	c := startCluster(t, "--heartbeat-interval", "50", "--election-timeout", "500")
	l := startLoad(c, 4)
	defer l.wait.Wait()
	defer l.stop()
	settle := func(what string) {
		t.Helper()
		start := time.Now()
		c.awaitReady(t)
		c.awaitListed(t)
		l.awaitMore(t, 50)
		t.Logf("%s: healthy after %v", what, time.Since(start))
	}
	settle("at the start")
	random := rand.New(rand.NewPCG(1, 0))
	for start, first := time.Now(), true; first || time.Since(start) < *movingTime; first = false {
		for i, how := range moves {
			c.moveAll(t, i == 1, how.flags)
			settle("all moved, and were given " + how.told)
		}
		for _, i := range random.Perm(3) {
			p := c.processes[i]
			p.Kill()
			c.moveTo(t, p, memberAddresses{loopback.Address(t), loopback.Address(t)})
			p.start(t)
			settle(p.Name + " moved without new cluster flags")
		}
	}
	l.stop()
	l.wait.Wait()
	t.Logf("%d acknowledged; failed: %v", len(l.acked), l.failed)
	c.verify(t, l.acked)
}
