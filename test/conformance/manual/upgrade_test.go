package manual

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

func upgrade(c *cluster) {
	old := released.BuildLatest(c.t, "./cmd/balsa")
	for _, h := range c.initial {
		h.link(old, "old/balsa")
		h.link(proctest.Balsa(c.t), "balsa")
		// A copy, because a page that wrote through a link would overwrite the binary that all tests share.
		h.run("rm /usr/local/bin/balsa; install old/balsa /usr/local/bin/")
		h.write("etc/systemd/system/balsa.service", releasedFile(c, "deploy/systemd/balsa.service"))
		h.write(balsaConfig, h.substitute(h.adapt(releasedFile(c, "deploy/systemd/balsa.yaml"), c.n1)))
	}
	c.bootstrap(c.n1.execStart("balsa"))
	version := strings.TrimPrefix(c.find(`Balsa Version: \S+`, c.n4.run("balsa version")), "Balsa Version: ")

	for _, h := range c.initial {
		for step := range 3 {
			h.run(h.adapt(c.block("upgrade", "Rolling upgrade", step), c.n1))
		}
		h.expect("first")
	}
	for _, h := range c.initial {
		c.contains(h.run("curl -fsS http://"+h.ip+":2379/version"), version)
	}
	c.n1.put("second")
}

// releasedFile returns a file of the latest release, whose binary may not know the flags of today's unit.
func releasedFile(c *cluster, name string) string {
	return readFile(c.t, filepath.Join(released.LatestSource(c.t), name))
}

func migrateAndRollBack(c *cluster) {
	step := func(heading string, index int) string { return c.block("migrate-from-etcd", heading, index) }
	installEtcd(c)
	c.bootstrap(c.n1.execStart("etcd"))
	c.n1.run(step("Before you start", 0))
	for _, h := range c.initial {
		h.run(c.block("install", "Run under the name etcd", 0))
	}

	restart := step("Restart the members", 0)
	c.n1.run(restart)
	c.n1.server.AwaitLog(c.t, "converted etcd's db")
	c.n2.put("second") // etcd still serves
	var together sync.WaitGroup
	for _, h := range []*host{c.n2, c.n3} {
		together.Go(func() {
			if out, err := h.try(restart); err != nil {
				c.t.Errorf("%s$ %s\n%s%v", h.name, restart, out, err)
			}
		})
	}
	together.Wait()
	for _, h := range c.initial {
		h.expect("second")
		c.contains(h.run("curl -fsS http://"+h.ip+":2379/version"), "balsa")
	}
	c.n1.run(step("Restart the members", 1))
	c.n1.put("third")

	for _, h := range c.initial {
		h.expect("third") // a member that lags would print another token
	}
	for _, h := range c.initial {
		h.run("systemctl stop etcd")
	}
	var token string
	for _, h := range c.initial {
		out := h.run(step("Roll back to etcd", 0))
		if h == c.n1 {
			token = c.find(`token \w+`, out)
		}
		c.contains(out, token)
		h.run("mv /usr/local/bin/etcd.orig /usr/local/bin/etcd")
	}
	c.serveAll(c.n1.execStart("etcd"))
	c.awaitVoters(c.initial...)
	c.n3.expect("third")
}

func installEtcd(c *cluster) {
	build := exec.Command("bash", "../build.sh", "etcd-3.7", "etcdctl-3.7", "etcdutl-3.7")
	build.Stderr = os.Stderr
	dir, err := build.Output()
	check(c.t, err)
	for _, h := range c.initial {
		for _, name := range []string{"etcd", "etcdctl", "etcdutl"} {
			h.link(filepath.Join(strings.TrimSpace(string(dir)), name+"-3.7"), "usr/local/bin/"+name)
		}
		h.write("etc/etcd/etcd.yaml", strings.ReplaceAll(h.config(""), "/var/lib/balsa", "/var/lib/etcd"))
		h.write("etc/systemd/system/etcd.service", "ExecStart=/usr/local/bin/etcd --config-file /etc/etcd/etcd.yaml")
	}
}
