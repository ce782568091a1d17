package starter

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// openReplica starts a server, and fails unless it is and stays a replica, in a cluster of n members.
func (p *testbed) openReplica(c Config, n int) *Member {
	p.Helper()
	m, err := p.openWithin(time.Minute, c)
	p.must(err)
	time.Sleep(5 * time.Second)
	s := m.Status()
	isSelf := func(o node.Member) bool { return o.ID == s.ID && etcdapi.IsReplica(o) && !o.Promoting }
	if len(s.Members) != n || !slices.ContainsFunc(s.Members, isSelf) {
		p.Fatalf("member %x has the members %+v", s.ID, s.Members)
	}
	return m
}

func (p *testbed) replicaConfig(name, host string) Config {
	c := p.impatient(host)
	c.Name, c.Replica = name, true
	return c
}

func TestReplacedReplicaStaysAReplica(t *testing.T) {
	onTestbed(t, func(p *testbed) {
		c := p.replicaConfig("r", "r")
		p.openReplica(c, 4).Close()
		p.must(os.RemoveAll(c.Dir))
		c.Replica = false
		p.openReplica(c, 4).Close()
		p.openReplica(p.replicaConfig("r", "new"), 4)
	})
}

func TestJoinThroughAReplica(t *testing.T) {
	onTestbed(t, func(p *testbed) {
		p.openReplica(p.replicaConfig("r", "r"), 4)
		c := p.replicaConfig("s", "s")
		c.JoinEndpoints = []string{"r:2379"}
		p.openReplica(c, 5)
	})
}

func TestReplicaDoesNotReplaceAVoter(t *testing.T) {
	onTestbed(t, func(p *testbed) {
		p.members["a"].Close()
		waiting := p.startOpening(p.replicaConfig("a", "new"))
		waiting.expectWaiting(30*time.Second, "it is a voter")
		p.start("a")
		waiting.expectReady()
	})
}

func TestReplicaWithoutACluster(t *testing.T) {
	onTestbed(t, func(p *testbed) {
		c := p.replicaConfig("r", "r")
		c.JoinEndpoints = nil
		if _, err := p.open(c); err == nil || !strings.Contains(err.Error(), "needs a cluster to join") {
			p.Fatalf("got %v", err)
		}
	})
}
