package alerts

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/tcpproxy"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	members = 3
	// patience is the timeout for something that takes a second on an idle host.
	patience = 60 * time.Second
)

// cluster is three members, each in its own process. They reach each other through links.
type cluster struct {
	servers *proctest.Cluster
	members [members]*member
}

type member struct {
	*proctest.Member
	link      *tcpproxy.Link // the proxy through which the other members reach this one
	calls     *clientv3.Client
	isStopped bool
}

func TestMain(m *testing.M) {
	defer proctest.Cleanup()
	m.Run()
}

// startBalsa starts a Balsa cluster. Its members export all their metrics without further flags.
func startBalsa(t *testing.T, flags ...string) *cluster {
	t.Helper()
	return startCluster(t, append([]string{proctest.Balsa(t), "server"}, flags...)...)
}

// backupFlag gives a cluster an archive in its own directory.
const backupFlag = "--backup-url=file://$DIR/archive"

// startComplete starts a Balsa cluster with certificates, backups and a replica, so that it exports all metrics.
func startComplete(t *testing.T, flags ...string) *cluster {
	t.Helper()
	c := startBalsa(t, append(flags, "--listen-metrics-urls=https://127.0.0.1:0", "--auto-tls", backupFlag)...)
	c.addReplica(t)
	return c
}

// addReplica starts a replica. It is not scraped, since it belongs in another job.
func (c *cluster) addReplica(t *testing.T) {
	t.Helper()
	m := c.servers.Add(t, "replica")
	m.Args = append(m.Args, "--replica", "--join", "http://"+c.members[0].Client)
	m.Start(t)
	m.AwaitReady(t)
}

// startEtcd starts a cluster of the real etcd.
func startEtcd(t *testing.T, flags ...string) *cluster {
	t.Helper()
	out, err := exec.Command("bash", filepath.Join("..", "build.sh"), "etcd-3.7").Output()
	if err != nil {
		t.Fatalf("test/conformance/build.sh: %v", err)
	}
	path := filepath.Join(strings.TrimSpace(string(out)), "etcd-3.7")
	return startCluster(t, append([]string{path, "--metrics=extensive"}, flags...)...)
}

func startCluster(t *testing.T, program ...string) *cluster {
	t.Helper()
	dir := t.TempDir()
	var command []string
	for _, arg := range program {
		command = append(command, strings.ReplaceAll(arg, "$DIR", dir))
	}
	c := &cluster{servers: proctest.NewCluster(t, dir, command...)}
	for i := range c.members {
		m := &member{Member: c.servers.Add(t, fmt.Sprint("m", i))}
		m.link = tcpproxy.Start(t, strings.TrimPrefix(m.Peer, "http://"))
		m.Peer = "http://" + m.link.Address
		c.members[i] = m
	}
	for _, m := range c.members {
		m.SetInitialCluster(c.servers.Members...)
		var err error
		if m.calls, err = clientv3.New(clientv3.Config{Endpoints: []string{m.Client},
			Logger: zap.NewNop()}); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { m.calls.Close() })
	}
	c.servers.Start(t)
	for _, m := range c.members {
		m.await(t)
	}
	return c
}

// stop stops a member gracefully.
func (m *member) stop(t *testing.T) {
	t.Helper()
	if err := m.Stop(); err != nil {
		t.Error(err)
	}
	m.isStopped = true
}

// resume starts a member after stop, and waits for it.
func (m *member) resume(t *testing.T) {
	t.Helper()
	m.Start(t)
	m.isStopped = false
	m.await(t)
}

// await waits until a member serves a linearizable read.
func (m *member) await(t *testing.T) {
	t.Helper()
	m.AwaitResponse(t, func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		_, err := m.calls.Get(ctx, "a")
		return err
	})
}

// leader returns the leader and the other members.
func (c *cluster) leader(t *testing.T) (leader *member, others []*member) {
	t.Helper()
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		leader, others = nil, nil
		for _, m := range c.running() {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			s, err := m.calls.Status(ctx, m.Client)
			cancel()
			if err == nil && s.Leader == s.Header.MemberId {
				leader = m
			} else {
				others = append(others, m)
			}
		}
		if leader != nil {
			return leader, others
		}
	}
	t.Fatal("no member leads")
	return nil, nil
}

func (c *cluster) running() (all []*member) {
	for _, m := range c.members {
		if !m.isStopped {
			all = append(all, m)
		}
	}
	return all
}

// instances returns the addresses that are scraped.
func (c *cluster) instances() []string { return c.servers.Endpoints() }
