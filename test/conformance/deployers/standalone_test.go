package deployers

import (
	"net"
	"net/http"
	"os/exec"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// This file has the Compose files and packages that run one member.

// startAlone starts a member without the initial-cluster settings.
func startAlone(c *cluster, env ...string) *member {
	m := c.newHost("m0")
	m.env, c.members = env, []*member{m}
	c.startAll()
	c.write()
	return m
}

func milvus(c *cluster) {
	c.configure(func(m *member, cmd *exec.Cmd) {
		for name, value := range m.settings {
			cmd.Args = append(cmd.Args, "-"+name, value)
		}
	})
	startAlone(c, "ETCD_AUTO_COMPACTION_MODE=revision", "ETCD_AUTO_COMPACTION_RETENTION=1000",
		"ETCD_QUOTA_BACKEND_BYTES=4294967296", "ETCD_SNAPSHOT_COUNT=50000")
	c.rollingRestart((*member).start)
}

// apisix uses Bitnami's image, which exports the variables that a single member does not need.
func apisix(c *cluster) {
	c.configure(asVariables, "enable-v2=true initial-cluster= initial-cluster-state= initial-cluster-token=")
	url := startAlone(c, "ALLOW_NONE_AUTHENTICATION=yes").settings["advertise-client-urls"]
	c.requireText(c.get(url+"/version"), `"etcdcluster":`)
	c.request(http.MethodPost, url+"/v3/kv/put", `{"key": "L2FwaXNpeC8=", "value": "aW5pdA=="}`)
	c.rollingRestart((*member).start)
	c.requireText(c.request(http.MethodPost, url+"/v3/kv/range", `{"key": "L2FwaXNpeC8="}`), `"aW5pdA=="`)
}

// debian has a unit of Type=notify.
func debian(c *cluster) {
	c.configure(asVariables)
	systemd, err := net.ListenPacket("unixgram", c.path("notify"))
	check(c.t, err)
	defer systemd.Close()
	startAlone(c, "NOTIFY_SOCKET="+c.path("notify"))
	check(c.t, systemd.SetDeadline(time.Now().Add(proctest.Timeout)))
	for message, n := make([]byte, 4096), 0; !strings.Contains(string(message[:n]), "READY=1"); {
		n, _, err = systemd.ReadFrom(message)
		check(c.t, err)
	}
	c.rollingRestart((*member).start)
}

// debianWithDataDir follows OpenStack's guide: the package has started etcd, and its parent becomes the data directory.
func debianWithDataDir(c *cluster) {
	c.configure(asVariables)
	packaged := c.newHost("m0")
	packaged.binary = original(c.t, "etcd")
	packaged.settings.set("data-dir=" + packaged.path("default"))
	packaged.start()
	packaged.AwaitLog(c.t, proctest.Ready)
	packaged.stop()
	startAlone(c)
	c.rollingRestart((*member).start)
}
