package starter

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// runEachAlone leaves each server stopped, with a cluster of its own.
func (p *testbed) runEachAlone(names ...string) {
	for _, name := range names {
		c := p.config(name, name)
		c.InitialCluster = nil
		m, err := p.open(c)
		p.must(err)
		p.must(m.Close())
	}
}

func isRivalError(err error) bool {
	return condition.Of(err) == condition.Invalid && strings.Contains(err.Error(), "two clusters in --initial-cluster")
}

// TestSoleMembersGetOneList: the first to start goes on, and the others can then join it.
func TestSoleMembersGetOneList(t *testing.T) {
	onEmptyTestbed(t, func(p *testbed) {
		p.runEachAlone("a", "b")
		p.start("a")
		if _, err := p.open(p.config("b", "b")); !isRivalError(err) {
			t.Fatalf("the second cluster: %v", err)
		}
		p.must(p.members["a"].Close())
		if _, err := p.open(p.config("b", "b")); !isRivalError(err) {
			t.Fatalf("the second cluster, while the first restarts: %v", err)
		}
		p.start("a")
		joiner := p.config("c", "c")
		joiner.JoinEndpoints = []string{"a:2379"}
		_, err := p.open(joiner)
		p.must(err)
		time.Sleep(time.Minute)
		p.put("a")
	})
}

// TestYieldedMemberGetsAnotherList: that is how an operator keeps its data. The old list then no longer stops it.
func TestYieldedMemberGetsAnotherList(t *testing.T) {
	onEmptyTestbed(t, func(p *testbed) {
		p.runEachAlone("a", "b")
		p.start("a")
		if _, err := p.open(p.config("b", "b")); !isRivalError(err) {
			t.Fatalf("the second cluster: %v", err)
		}
		p.must(p.members["a"].Close())
		p.runEachAlone("b")
		p.start("b")
	})
}

// TestSoleMembersMeetLater: they start while they cannot reach each other.
func TestSoleMembersMeetLater(t *testing.T) {
	onEmptyTestbed(t, func(p *testbed) {
		p.runEachAlone("a", "b")
		p.network.BothWays("a", "b", memnet.Link{Down: true})
		p.start("a", "b")
		time.Sleep(10 * time.Minute)
		p.network.BothWays("a", "b", memnet.Link{})
		time.Sleep(time.Minute)
		var stopped []string
		for name, m := range p.members {
			ctx, cancel := context.WithTimeout(p.Context(), time.Second)
			err := m.Wait(ctx)
			if cancel(); err == nil {
				p.put(name)
			} else if stopped = append(stopped, name); !isRivalError(err) {
				t.Errorf("%s: %v", name, err)
			}
			m.Close()
		}
		if len(stopped) != 1 {
			t.Fatalf("%q have stopped", stopped)
		}
		if _, err := p.open(p.config(stopped[0], stopped[0])); !isRivalError(err) {
			t.Errorf("while the other is down: %v", err)
		}
	})
}

// TestListedHostRunsOnItsOwn: a running member does not stop for a server that has not been given its list.
func TestListedHostRunsOnItsOwn(t *testing.T) {
	onEmptyTestbed(t, func(p *testbed) {
		p.runEachAlone("a", "b")
		p.start("a")
		c := p.config("b", "b")
		c.InitialCluster = nil
		_, err := p.open(c)
		p.must(err)
		time.Sleep(time.Minute)
		p.put("a")
	})
}

// TestSilentPeerDelaysNoRestart measures simulated time. The host of b drops all packets.
func TestSilentPeerDelaysNoRestart(t *testing.T) {
	for name, edit := range map[string]func(*Config){
		"its list":      func(*Config) {},
		"another token": func(c *Config) { c.Token = "other" },
		"--join":        func(c *Config) { c.JoinEndpoints = []string{"b:2379", "c:2379"} },
	} {
		onTestbed(t, func(p *testbed) {
			p.must(p.members["a"].Close())
			time.Sleep(5 * time.Second)
			p.network.BothWays("a", "b", memnet.Link{Down: true})
			c := p.config("a", "a")
			c.Env.Network = p.network.Host("a")
			edit(&c)
			start := time.Now()
			m, err := c.open(p.Context())
			p.must(err)
			defer m.Close()
			if took := time.Since(start); took > 50*time.Millisecond {
				t.Errorf("%s: the start took %v", name, took)
			}
		})
	}
}
