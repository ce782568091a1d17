package alerts

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/testkit/proctest"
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
	dir     string
	program []string // with the flags that all members get
	members [members]*member
}

type member struct {
	name    string
	client  string // the address for clients
	args    []string
	link    *link // the proxy through which the other members reach this one
	calls   *clientv3.Client
	process *proctest.Process // nil while it is stopped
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

// startComplete starts a Balsa cluster with certificates and backups, so that it exports all metrics.
func startComplete(t *testing.T, flags ...string) *cluster {
	t.Helper()
	return startBalsa(t, append(flags, "--listen-metrics-urls=https://127.0.0.1:0", "--auto-tls", backupFlag)...)
}

// startEtcd starts a cluster of the real etcd.
func startEtcd(t *testing.T, flags ...string) *cluster {
	t.Helper()
	out, err := exec.Command("bash", filepath.Join("..", "build.sh"), "etcd-3.7").Output()
	if err != nil {
		t.Fatalf("conformance/build.sh: %v", err)
	}
	path := filepath.Join(strings.TrimSpace(string(out)), "etcd-3.7")
	return startCluster(t, append([]string{path, "--metrics=extensive"}, flags...)...)
}

func startCluster(t *testing.T, program ...string) *cluster {
	t.Helper()
	c := &cluster{dir: t.TempDir()}
	for _, arg := range program {
		c.program = append(c.program, strings.ReplaceAll(arg, "$DIR", c.dir))
	}
	url := func(address string) string { return "http://" + address }
	var initial []string
	for i := range c.members {
		client, peer := fmt.Sprint("127.0.0.1:", loopback.Port(t)), loopback.Address(t)
		m := &member{name: fmt.Sprintf("m%d", i), client: client, link: newLink(t, peer)}
		m.args = []string{"--name=" + m.name, "--data-dir=" + filepath.Join(c.dir, m.name),
			"--listen-client-urls=" + url(m.client), "--advertise-client-urls=" + url(m.client),
			"--listen-peer-urls=" + url(peer), "--initial-advertise-peer-urls=" + url(m.link.address)}
		initial = append(initial, m.name+"="+url(m.link.address))
		c.members[i] = m
	}
	for _, m := range c.members {
		m.args = append(m.args, "--initial-cluster="+strings.Join(initial, ","))
		var err error
		if m.calls, err = clientv3.New(clientv3.Config{Endpoints: []string{m.client},
			Logger: zap.NewNop()}); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { m.calls.Close() })
		c.start(t, m)
	}
	for _, m := range c.members {
		c.await(t, m)
	}
	return c
}

func (c *cluster) start(t *testing.T, m *member) {
	t.Helper()
	m.process = proctest.Start(t, exec.Command(c.program[0], slices.Concat(c.program[1:], m.args)...))
}

// stop stops a member gracefully.
func (c *cluster) stop(t *testing.T, m *member) {
	t.Helper()
	err := m.process.Stop()
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited { // etcd exits by the signal
		t.Error(err)
	}
	m.process = nil
}

// await waits until a member serves a linearizable read.
func (c *cluster) await(t *testing.T, m *member) {
	t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		_, err := m.calls.Get(ctx, "a")
		cancel()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s does not respond: %v", m.name, err)
		}
	}
}

// leader returns the leader and the other members.
func (c *cluster) leader(t *testing.T) (leader *member, others []*member) {
	t.Helper()
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		leader, others = nil, nil
		for _, m := range c.running() {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			s, err := m.calls.Status(ctx, m.client)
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
		if m.process != nil {
			all = append(all, m)
		}
	}
	return all
}

// instances returns the addresses that are scraped.
func (c *cluster) instances() (all []string) {
	for _, m := range c.members {
		all = append(all, m.client)
	}
	return all
}
