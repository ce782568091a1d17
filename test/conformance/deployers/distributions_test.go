package deployers

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// This file has the distributions and installers of Kubernetes that drive etcd from Go.

func configureKubeadm(c *cluster) {
	c.useTLS()
	c.configure(asFlags, certAuth,
		"snapshot-count=10000 feature-gates=InitialCorruptCheck=true watch-progress-notify-interval=5s")
}

func kubeadm(c *cluster) {
	configureKubeadm(c)
	first, second := c.plan(1), c.newHost("m1")
	for _, m := range []*member{first, second} {
		m.settings["listen-metrics-urls"] = c.newURL("http")
		check(c.t, os.Mkdir(m.dir, 0o700))
	}
	c.startAll()
	c.write()
	c.joinAsLearner(second)
	c.rollingRestart(func(m *member) {
		m.start()
		c.get(m.settings["listen-metrics-urls"] + "/readyz")
		c.get(m.settings["listen-metrics-urls"] + "/livez")
	})
	c.remove(second, c.client)

	// An upgrade copies the running member. If it fails, it puts the copy back, here one without concurrent writes.
	backup := c.path("backup")
	c.underLoad(first, func() { c.copyAsKubeadm(first.dir, backup) })
	first.stop()
	c.copyAsKubeadm(first.dir, backup)
	check(c.t, os.RemoveAll(first.path("member")))
	check(c.t, os.Rename(filepath.Join(backup, "member"), first.path("member")))
	first.start()
	c.verify()

	// The usual runbook restores without the member's name. The peer URL is set, so that no test uses port 2380.
	snapshot := c.backUp(c.etcdctl(first))
	first.stop()
	first.wipe()
	c.etcdutl().run("--data-dir", first.dir, "snapshot", "restore", snapshot,
		"--initial-cluster", "default="+first.peerURL(), "--initial-advertise-peer-urls", first.peerURL())
	first.start()
	c.verify()
}

// clusterAPI replaces a machine of a kubeadm cluster.
func clusterAPI(c *cluster) {
	configureKubeadm(c)
	old, next := c.bootstrap(1), c.newHost("m1")
	requireHealthy(c)
	c.joinAsLearner(next)
	requireHealthy(c)
	moveLeader(c, next, c.client)
	c.remove(old, c.client)
	requireHealthy(c)
}

// requireHealthy applies the rule of Cluster API and etcd-operator, for which any error or alarm is a failure.
func requireHealthy(c *cluster) {
	c.t.Helper()
	for _, m := range c.members {
		alarms, s := c.client(m).await("alarm", "list"), c.client(m).status()
		c.require(alarms == "" && len(s.Errors) == 0, "%s has the alarms %q and errors %q", m.name, alarms, s.Errors)
	}
}

func moveLeader(c *cluster, to *member, etcdctl func(...*member) tool) {
	c.t.Helper()
	fields := strings.Split(etcdctl(to).run("endpoint", "status"), ", ")
	c.require(len(fields) > 1, "endpoint status prints no ID: %q", fields)
	etcdctl(c.members...).run("move-leader", fields[1])
	proctest.Await(c.t, to.name+" to lead", func() bool {
		s := etcdctl(to).status()
		return s.Leader == s.Header.MemberID
	})
}

func k0s(c *cluster) {
	c.useTLS()
	c.configure(asFlags, certAuth, "tls-min-version=TLS1.2 log-level=info enable-pprof=false",
		"cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256")
	if c.isBalsa {
		c.shared.set("placeholder-db=true")
	}
	first, second := c.plan(1), c.newHost("m1")
	check(c.t, os.Mkdir(first.dir, 0o700))
	start := func(m *member) { // only a join passes the initial cluster
		m.chownAsK0s()
		delete(m.settings, "initial-cluster")
		delete(m.settings, "initial-cluster-state")
		m.start()
	}
	start(first)
	c.write()
	c.client(first).add(second)
	c.join(second)
	c.underLoad(first, func() {
		c.rollingRestart(func(m *member) {
			c.require(m.has("member/snap/db"), "%s would join again", m.name)
			start(m)
		})
	})
	c.remove(second, c.client)

	snapshot := c.backUp(c.client(first))
	first.stop()
	first.wipe()
	c.setMembers("new", first)
	first.restore(c.linkedEtcdutl(), snapshot, "--data-dir", first.dir)
	start(first)
	c.verify()
	c.require(first.has("member/snap/db"), "the restored member would join again")
}

func kops(c *cluster) {
	c.useTLS()
	c.configure(asVariables, certAuth,
		"logger=zap log-outputs=stdout enable-v2=false strict-reconfig-check=true initial-cluster-token=kops")
	first, second := c.bootstrap(1), c.newHost("m1")
	c.client(first).add(second)
	c.join(second)
	for _, m := range c.members { // the end of the quarantine
		m.Kill()
		url := c.newURL("https")
		m.settings.set("listen-client-urls="+url, "advertise-client-urls="+url, "initial-cluster-state=existing")
		m.start()
	}
	c.verify()
	c.remove(second, c.client)

	// A restore copies the keys from a temporary server, whose sockets are named like addresses.
	snapshot, reader := c.backUp(c.client(first)), c.newHost("restore")
	const client, peer = "unixs://127.0.0.1:8002", "unixs://127.0.0.1:8003"
	reader.settings.set("listen-client-urls="+client, "advertise-client-urls="+client, "listen-peer-urls="+peer,
		"initial-advertise-peer-urls="+peer, "initial-cluster=restore="+peer, "force-new-cluster=true")
	reader.restore(c.etcdutl(), snapshot, "--data-dir", reader.dir)
	reader.start()
	reader.AwaitLog(c.t, proctest.Ready)
	c.client(first).await("put", "key", c.client(reader).await("get", "key", "--print-value-only"))
	c.verify()
}

func talos(c *cluster) {
	c.useTLS()
	c.configure(asFlags, certAuth, "auto-tls=false peer-auto-tls=false")
	first, second := c.bootstrap(1), c.newHost("m1")
	c.joinAsLearner(second)
	c.rollingRestart(func(m *member) {
		c.require(m.has("*"), "%s would join again", m.name)
		delete(m.settings, "initial-cluster")
		m.settings.set("initial-cluster-state=existing")
		m.start()
	})

	snapshot := c.backUp(c.client(first))
	c.stopAll()
	c.onlyOnEtcd("member/snap/db can be copied", copyFile(first.path("member/snap/db"), c.path("db")) == nil)
	r := c.linkedEtcdutl().try("snapshot", "restore", c.path("db"), "--skip-hash-check")
	c.onlyOnEtcd("a copy of member/snap/db can be restored", r.err == nil)
	first.wipe()
	c.setMembers("new", first)
	first.restore(c.linkedEtcdutl(), snapshot, "--data-dir", first.dir)
	first.start()
	c.verify()
}

// rke2 reads its bootstrap data at a restart, with the etcd that it embeds.
func rke2(c *cluster) {
	c.configure(asFile, "snapshot-count=10000 logger=zap")
	m := c.bootstrap(1)
	m.stop()
	c.require(m.has("member/wal"), "the member does not look initialized")
	embedded := c.newHost("copy")
	c.tool("cp").run("-r", m.dir, embedded.dir)
	embedded.binary = original(c.t, "etcd")
	embedded.settings.set("force-new-cluster=true")
	c.setMembers("new", embedded)
	embedded.start()
	proctest.Await(c.t, "etcd to serve or exit", func() bool {
		return embedded.Exited() || strings.Contains(embedded.Log.String(), proctest.Ready)
	})
	c.onlyOnEtcd("etcd starts on a copy of the directory", !embedded.Exited())
}

func openShift(c *cluster) {
	c.useTLS()
	c.configure(asFlags, certAuth, "logger=zap log-level=info metrics=extensive")
	first := c.bootstrap(1)
	c.joinAsLearner(c.newHost("m1"))
	c.rollingRestart(func(m *member) {
		c.require(m.has("member/snap"), "%s would count as destroyed", m.name)
		m.start()
	})

	snapshot := c.backUp(c.etcdctl(first))
	c.stopAll()
	check(c.t, os.Rename(first.path("member"), c.path("previous-member")))
	c.require(!first.has("*"), "the restore would stop, because the data directory has more than member/")
	c.setMembers("new", first)
	staging := first.path("restore")
	first.restore(c.etcdutl(), snapshot, "--data-dir", staging, "--initial-cluster-token", "another")
	check(c.t, os.Rename(filepath.Join(staging, "member"), first.path("member")))
	check(c.t, os.Remove(staging))
	first.start()
	c.verify()

	help := c.tool(c.path("etcd")).try("grpc-proxy", "start", "--help")
	c.onlyOnEtcd("the metrics sidecar has its command", strings.Contains(help.stdout+help.stderr, "--metrics-addr"))
}
