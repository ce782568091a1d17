package deployers

import (
	"os"
	"path/filepath"
	"strings"
)

// This file has the Ansible playbooks.

// addTwice adds a member as a playbook does that is interrupted, and runs again.
func addTwice(c *cluster, m *member) {
	c.t.Helper()
	etcdctl := c.etcdctl(c.members...)
	etcdctl.add(m)
	c.require(etcdctl.idOf(m) != "", "%s is not listed", m.name)
	c.setMembers("existing", append(c.members, m)...)
	m.start()
	etcdctl.awaitError("Peer URLs already exists", m.addArgs()...)
}

func kubespray(c *cluster) {
	c.useTLS()
	c.configure(asVariables, "client-cert-auth=true peer-client-cert-auth=True initial-cluster-token=k8s_etcd",
		"metrics=basic election-timeout=5000 heartbeat-interval=250 proxy=off auto-compaction-retention=8",
		"snapshot-count=100000 quota-backend-bytes=2147483648 max-request-bytes=1572864 max-wals=5")
	c.requireText(c.tool(c.path("etcd")).run("--version"), "etcd Version: 3.7.")
	first := c.bootstrap(3)
	c.etcdctl(c.members...).await("endpoint", "--cluster", "status")
	c.etcdctl(c.members...).await("endpoint", "--cluster", "health")
	c.setMembers("existing", c.members...)
	c.rollingRestart((*member).start)

	broken := c.members[2]
	broken.stop()
	broken.wipe()
	c.write()
	health := c.etcdctl(c.members...).impatient().try("endpoint", "health")
	c.requireText(health.stderr, "Error: unhealthy cluster")
	c.require(strings.Count(health.stdout, "is healthy") == 2 && strings.Count(health.stderr, "is unhealthy") == 1,
		"the playbook would miscount the quorum: %+v", health)
	c.remove(broken, c.etcdctl)
	addTwice(c, broken)
	c.verify()

	// After a loss of quorum, the survivor saves a snapshot, and restores it as the only member.
	c.client(first).await("get", "key")
	for _, m := range c.others(first) {
		m.Kill()
	}
	c.etcdctl(first).run("snapshot", "save", "survivor.db")
	first.stop()
	first.wipe()
	c.setMembers("existing", first)
	first.restore(c.etcdutl(), "survivor.db", "--data-dir", first.dir)
	first.start()
	c.verify()
}

func configureKubeasz(c *cluster) {
	c.useTLS()
	c.configure(asFlags, "initial-cluster-token=etcd-cluster-0 wal-dir= snapshot-count=50000",
		"auto-compaction-retention=1 max-request-bytes=10485760 quota-backend-bytes=8589934592")
}

func kubeasz(c *cluster) {
	configureKubeasz(c)
	first, added := c.bootstrap(2), c.newHost("m2")
	c.etcdctl(first).add(added)
	c.join(added)
	c.setMembers("new", c.members...)
	c.rollingRestart((*member).start)

	snapshot := c.backUp(c.etcdctl(first))
	c.stopAll()
	for _, m := range c.members {
		check(c.t, os.RemoveAll(m.path("member")))
		m.restore(c.etcdutl(), snapshot)
		c.tool("cp").run("-rf", m.name+".etcd/member", m.dir)
	}
	c.startAll()
	c.verify()
	c.remove(added, c.etcdctl)
}

// kubeaszWithWALDir has no restore, because the playbook's ignores that directory.
func kubeaszWithWALDir(c *cluster) {
	configureKubeasz(c)
	c.shared["wal-dir"] = c.path("wal")
	c.bootstrap(1)
	c.rollingRestart((*member).start)
	var bytes int64
	check(c.t, filepath.Walk(c.path("wal"), func(_ string, info os.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() {
			bytes += info.Size()
		}
		return nil // a running member renames files
	}))
	c.require(bytes >= 4096, "--wal-dir has only %d bytes", bytes)
}

func pigsty(c *cluster) {
	c.useTLS()
	c.configure(asFile, `initial-cluster-token=etcd quota-backend-bytes=17179869184 auto-compaction-mode=periodic`,
		`auto-compaction-retention="24h" logger=zap log-level=info log-format=json`)
	first, added := c.bootstrap(2), c.newHost("m2")
	c.requireText(c.etcdctl(first).run("auth", "status"), "Authentication Status: false")
	c.etcdctl(first).run("user", "add", "root", "--new-user-password=secret")
	c.etcdctl(first).run("auth", "enable") // which must create and grant the role
	c.env = append(c.env, "ETCDCTL_USER=root:secret")
	c.requireText(c.etcdctl(first).run("auth", "status"), "Authentication Status: true")
	addTwice(c, added)
	c.verify()
	c.rollingRestart((*member).start)
	c.requireText(c.get(first.settings["advertise-client-urls"]+"/metrics"), "\netcd_server_has_leader 1")
	c.remove(added, c.etcdctl)
}

func autobase(c *cluster) {
	c.useTLS()
	c.configure(asVariables, certAuth, "initial-cluster-token=postgres election-timeout=5000 heartbeat-interval=1000",
		"initial-election-tick-advance=false auto-compaction-retention=1 tls-min-version=TLS1.2")
	c.requireText(c.etcdctl(c.bootstrap(3)).await("endpoint", "health"), "is healthy")
	c.rollingRestart((*member).start)
}
