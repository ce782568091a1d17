package deployers

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
)

// cluster is one run of a replay.
type cluster struct {
	t       *testing.T
	isBalsa bool
	dir     string

	style                    style
	shared                   settings // of all members
	clientScheme, peerScheme string
	env                      []string // of the tools
	transport                *http.Transport

	members []*member
	value   int // what write has written last
}

func newCluster(t *testing.T, isBalsa bool) *cluster {
	c := &cluster{
		t: t, isBalsa: isBalsa, dir: t.TempDir(), shared: settings{}, clientScheme: "http", peerScheme: "http",
		env:       []string{"ETCDCTL_API=3", "ETCDCTL_COMMAND_TIMEOUT=20s", "ETCDCTL_DIAL_TIMEOUT=20s"},
		transport: &http.Transport{DisableKeepAlives: true},
	}
	for _, name := range []string{"etcd", "etcdctl", "etcdutl"} {
		target := original(t, name)
		if isBalsa {
			target = proctest.Balsa(t)
		}
		check(t, os.Symlink(target, c.path(name)))
	}
	return c
}

func (c *cluster) path(name string) string { return filepath.Join(c.dir, name) }

func (c *cluster) require(holds bool, format string, args ...any) {
	c.t.Helper()
	if !holds {
		c.t.Fatalf(format, args...)
	}
}

func (c *cluster) requireText(text, want string) {
	c.t.Helper()
	c.require(strings.Contains(text, want), "%q is missing from:\n%s", want, text)
}

// onlyOnEtcd checks a limit that the manual states.
func (c *cluster) onlyOnEtcd(what string, works bool) {
	c.t.Helper()
	c.require(works != c.isBalsa, "%s: %t, but the manual says that this works only with etcd", what, works)
}

func (c *cluster) tool(path string) tool { return tool{t: c.t, path: path, dir: c.dir, env: c.env} }

// etcdctl and etcdutl are the installed tools.
func (c *cluster) etcdctl(at ...*member) tool { return c.tool(c.path("etcdctl")).at(at...) }
func (c *cluster) etcdutl() tool              { return c.tool(c.path("etcdutl")) }

// client and linkedEtcdutl stand for etcd's Go packages in a deployer's binary.
func (c *cluster) client(at ...*member) tool { return c.tool(original(c.t, "etcdctl")).at(at...) }
func (c *cluster) linkedEtcdutl() tool       { return c.tool(original(c.t, "etcdutl")) }

func (c *cluster) configure(s style, words ...string) {
	c.style = s
	c.shared.set(words...)
}

const certAuth = "client-cert-auth=true peer-client-cert-auth=true"

// useTLS gives all members and clients the same certificate.
func (c *cluster) useTLS() {
	pki := testcerts.NewPKI(c.t, "host")
	files := certs.Config{Cert: pki.Path("host.crt"), Key: pki.Path("host.key"), CA: pki.Path("ca.crt")}
	for _, side := range []string{"", "peer-"} {
		c.shared.set(side+"cert-file="+files.Cert, side+"key-file="+files.Key, side+"trusted-ca-file="+files.CA)
	}
	c.env = append(c.env, "ETCDCTL_CERT="+files.Cert, "ETCDCTL_KEY="+files.Key, "ETCDCTL_CACERT="+files.CA)
	loaded, err := certs.Load(files)
	check(c.t, err)
	c.clientScheme, c.peerScheme, c.transport.TLSClientConfig = "https", "https", loaded.Dial("localhost")
}

func (c *cluster) newURL(scheme string) string {
	return fmt.Sprint(scheme, "://127.0.0.1:", loopback.Port(c.t))
}

// newHost returns a member that is in no cluster yet.
func (c *cluster) newHost(name string) *member {
	m := &member{c: c, name: name, dir: c.path(name), settings: maps.Clone(c.shared), binary: c.path("etcd")}
	client, peer := c.newURL(c.clientScheme), c.newURL(c.peerScheme)
	m.settings.set("name="+name, "data-dir="+m.dir, "listen-client-urls="+client, "advertise-client-urls="+client,
		"listen-peer-urls="+peer, "initial-advertise-peer-urls="+peer)
	return m
}

// plan configures the members of a new cluster, and returns the first.
func (c *cluster) plan(size int) *member {
	var members []*member
	for i := range size {
		members = append(members, c.newHost(fmt.Sprint("m", i)))
	}
	c.setMembers("new", members...)
	return members[0]
}

// setMembers renders the list of members into the settings of each, as from an inventory.
func (c *cluster) setMembers(state string, members ...*member) {
	var list []string
	for _, m := range members {
		list = append(list, m.name+"="+m.peerURL())
	}
	for _, m := range members {
		m.settings.set("initial-cluster="+strings.Join(list, ","), "initial-cluster-state="+state)
	}
	c.members = members
}

// bootstrap starts a new cluster, writes to it, and returns its first member.
func (c *cluster) bootstrap(size int) *member {
	c.t.Helper()
	first := c.plan(size)
	c.startAll()
	c.write()
	return first
}

func (c *cluster) startAll() {
	c.t.Helper()
	for _, m := range c.members {
		m.start()
	}
	for _, m := range c.members {
		m.AwaitLog(c.t, proctest.Ready)
	}
}

func (c *cluster) stopAll() {
	c.t.Helper()
	for _, m := range c.members {
		m.stop()
	}
}

func (c *cluster) others(m *member) []*member {
	return slices.DeleteFunc(slices.Clone(c.members), func(other *member) bool { return other == m })
}

func (c *cluster) write() {
	c.t.Helper()
	c.value++
	c.client(c.members[0]).await("put", "key", fmt.Sprint(c.value))
}

// verify checks that the cluster has exactly its members, that each has the last write, and that it accepts another.
func (c *cluster) verify() {
	c.t.Helper()
	for _, m := range c.members {
		m.AwaitLog(c.t, proctest.Ready)
		got := c.client(m).await("get", "key", "--print-value-only")
		c.require(got == fmt.Sprint(c.value), "%s has the value %q, want %d", m.name, got, c.value)
	}
	list := c.client(c.members[0]).await("member", "list")
	c.require(strings.Count(list, "\n")+1 == len(c.members), "want %d members:\n%s", len(c.members), list)
	c.write()
}

// backUp saves a snapshot, and then makes a write that verify rejects unless the snapshot has been restored.
func (c *cluster) backUp(etcdctl tool) (snapshot string) {
	c.t.Helper()
	snapshot = c.path("snapshot.db")
	etcdctl.await("get", "key") // a follower may not have applied the last write yet
	etcdctl.run("snapshot", "save", snapshot)
	etcdctl.await("put", "key", "after the backup")
	return snapshot
}

// rollingRestart calls start for each stopped member, and waits for its health.
func (c *cluster) rollingRestart(start func(*member)) {
	c.t.Helper()
	for _, m := range c.members {
		m.stop()
		start(m)
		m.AwaitLog(c.t, proctest.Ready)
		c.etcdctl(m).await("endpoint", "health")
	}
	c.verify()
}

// join starts a member that has been added.
func (c *cluster) join(m *member) {
	c.t.Helper()
	m.start()
	c.members = append(c.members, m)
	c.verify()
}

// joinAsLearner adds, starts and promotes a member through etcd's client.
func (c *cluster) joinAsLearner(m *member) {
	c.t.Helper()
	client := c.client(c.members[0])
	client.add(m, "--learner")
	m.start()
	m.AwaitLog(c.t, proctest.Ready)
	c.require(c.client(m).status().IsLearner, "%s is no learner", m.name)
	c.client(m).await("get", "health", "--consistency=s")
	client.run("member", "promote", client.idOf(m))
	c.members = append(c.members, m)
	c.verify()
}

// remove removes a member, and expects it to exit.
func (c *cluster) remove(m *member, etcdctl func(...*member) tool) {
	c.t.Helper()
	c.members = c.others(m)
	at := etcdctl(c.members[0])
	at.run("member", "remove", at.idOf(m))
	proctest.Await(c.t, m.name+" to exit", m.Exited)
	c.verify()
}

// request repeats an HTTP request until its status is 200, and returns the body.
func (c *cluster) request(method, url, body string) string {
	c.t.Helper()
	var text []byte
	proctest.Await(c.t, "status 200 from "+url, func() bool {
		request, err := http.NewRequest(method, url, strings.NewReader(body))
		check(c.t, err)
		r, err := (&http.Client{Transport: c.transport, Timeout: proctest.Timeout}).Do(request)
		if err != nil {
			return false
		}
		defer r.Body.Close()
		text, err = io.ReadAll(r.Body)
		return err == nil && r.StatusCode == http.StatusOK
	})
	return string(text)
}

func (c *cluster) get(url string) string {
	c.t.Helper()
	return c.request(http.MethodGet, url, "")
}
