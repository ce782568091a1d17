package deployers

import (
	"regexp"
	"strings"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// Bitnami's entrypoint starts the server once, and reads its log until one of these texts appears. After notAMember, it
// deletes the data directory.
const stillAMember = "established TCP streaming connection with remote peer"

var notAMember = regexp.MustCompile(`"level":"fatal"|"error":"cluster ID mismatch"|` +
	`ignored streaming request; ID mismatch|the member has been permanently removed from the cluster`)

// isStillAMember ends such a trial run.
func isStillAMember(m *member) bool {
	m.c.t.Helper()
	proctest.Await(m.c.t, "a line that the entrypoint knows", func() bool {
		log := m.Log.String()
		return strings.Contains(log, stillAMember) || notAMember.MatchString(log)
	})
	m.stop()
	return !notAMember.MatchString(m.Log.String())
}

// configureBitnami includes variables of the image that are not etcd's.
func configureBitnami(c *cluster) {
	c.configure(asVariables, "initial-cluster-token=etcd-cluster-k8s log-level=info auto-tls=false cert-file=",
		"on-k8s=yes start-from-snapshot=no disaster-recovery=no daemon-user=etcd")
}

func bitnami(c *cluster) {
	configureBitnami(c)
	first := c.bootstrap(3)
	etcdctl := c.etcdctl(first)
	etcdctl.stdin = "secret\n"
	etcdctl.run("user", "add", "root", "--interactive=false")
	etcdctl.run("user", "grant-role", "root", "root")
	etcdctl.run("auth", "enable")
	c.env = append(c.env, "ETCDCTL_USER=root:secret")
	c.etcdctl(c.members...).await("endpoint", "status", "--cluster")
	c.rollingRestart(func(m *member) {
		c.tool("chmod").run("-R", "700", m.dir)
		m.start()
		c.require(isStillAMember(m), "the entrypoint would delete the data of %s", m.name)
		m.settings.set("initial-cluster-state=existing")
		m.start()
	})

	// The pod is scaled away, and comes back with its old volume.
	last := c.members[2]
	last.stop()
	c.remove(last, c.etcdctl)
	last.start()
	c.require(!isStillAMember(last), "the entrypoint would keep the data of a removed member")
	last.wipe()
	c.etcdctl(c.members...).add(last)
	c.join(last)

	snapshot := c.backUp(c.etcdctl(first))
	c.stopAll()
	for _, m := range c.members {
		m.wipe()
		m.restore(c.etcdutl(), snapshot, "--data-dir", m.dir)
	}
	c.startAll()
	c.verify()
}

// bitnamiMigration replaces etcd's image. The first pod stays in its trial run until the operator deletes the others.
// These find no healthy majority, and so skip theirs.
func bitnamiMigration(c *cluster) {
	configureBitnami(c)
	first := c.plan(3)
	for _, m := range c.members {
		m.binary = original(c.t, "etcd")
	}
	c.startAll()
	c.write()
	for _, m := range c.members {
		m.stop()
		m.binary = c.path("etcd")
		m.start()
		if m == first && c.isBalsa {
			m.AwaitLog(c.t, "converted etcd's db")
		}
	}
	c.require(isStillAMember(first), "the entrypoint would delete the data")
	first.start()
	c.verify()
}
