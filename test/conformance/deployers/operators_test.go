package deployers

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// This file has the operators that run etcd on Kubernetes.

func etcdOperator(c *cluster) {
	c.peerScheme = "https"
	c.configure(asVariables, "peer-auto-tls=true")
	first := c.bootstrap(1)
	for _, name := range []string{"m1", "m2"} {
		requireHealthy(c)
		c.joinAsLearner(c.newHost(name))
	}
	c.setMembers("existing", c.members...)
	c.rollingRestart((*member).start)
	for _, m := range slices.Backward(c.others(first)) {
		requireHealthy(c)
		c.remove(m, c.client)
	}
}

func kubeBlocks(c *cluster) {
	c.useTLS()
	c.configure(asFile, certAuth, "initial-cluster-token=etcd-cluster")
	first, second := c.bootstrap(1), c.newHost("m1")
	c.etcdctl(first).add(second)
	proctest.Await(c.t, "the new member in /members", func() bool { return isRegistered(c, first, second) })
	c.join(second)
	c.rollingRestart(func(m *member) {
		found := c.tool("find").run(m.path("member/wal"), "-type", "f", "-name", "*.wal")
		c.require(found != "", "%s would wait for a peer, as for a join", m.name)
		m.start()
	})
	moveLeader(c, second, c.etcdctl)
	moveLeader(c, first, c.etcdctl)
	c.remove(second, c.etcdctl)

	snapshot := c.backUp(c.etcdctl(first))
	status := c.etcdutl().run("snapshot", "status", snapshot)
	c.require(regexp.MustCompile(`^\w+, \d+, [1-9]\d*, `).MatchString(status), "no count of keys in %q", status)
	first.stop()
	restored := c.newHost("restored")
	c.setMembers("new", restored)
	restored.restore(c.etcdutl(), snapshot, "--data-dir", restored.dir)
	c.require(restored.has("member/wal/*.wal"), "the restored member would wait for a peer")
	restored.start()
	c.verify()
}

// isRegistered looks for an unstarted member at a peer port, which needs no quorum. KubeBlocks rejects unknown fields.
func isRegistered(c *cluster, at, wanted *member) bool {
	type listed struct {
		ID                   uint64
		Name                 string
		PeerURLs, ClientURLs []string
		IsLearner            bool
	}
	var all []listed
	decoder := json.NewDecoder(strings.NewReader(c.get(at.peerURL() + "/members")))
	decoder.DisallowUnknownFields()
	check(c.t, decoder.Decode(&all))
	return slices.ContainsFunc(all, func(m listed) bool {
		return slices.Equal(m.PeerURLs, []string{wanted.peerURL()}) && m.Name == "" && !m.IsLearner
	})
}

// gardener has a sidecar that opens the db with bbolt before each start, and deletes a directory that is invalid.
func gardener(c *cluster) {
	c.configure(asFile)
	m := c.bootstrap(1)
	m.stop()
	r := c.linkedEtcdutl().try("snapshot", "status", m.path("member/snap/db"))
	c.onlyOnEtcd("member/snap/db is a valid bbolt database", r.err == nil)
}
