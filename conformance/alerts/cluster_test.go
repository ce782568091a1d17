package alerts

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	members = 3
	// patience is how long a test waits for something that takes a second on a machine that is not busy.
	patience = 60 * time.Second
)

// cluster is three members, each in a process of its own. They reach each other through links.
type cluster struct {
	dir     string
	program []string // with the flags that all members get
	members [members]*member
}

type member struct {
	name    string
	client  string // the address for clients
	args    []string
	link    *link // the way from the other members to this one
	calls   *clientv3.Client
	process *exec.Cmd // nil while it is stopped
}

// balsa builds the program once.
var balsa = sync.OnceValues(func() (string, error) {
	program := filepath.Join(programs, "balsa")
	build := exec.Command("go", "build", "-o", program, "./cmd/balsa")
	build.Dir = filepath.Join("..", "..")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build ./cmd/balsa: %w\n%s", err, out)
	}
	return program, nil
})

// programs is the folder of the programs that balsa builds.
var programs string

var program = flag.String("balsa", "", "take this program instead of building one")

func TestMain(m *testing.M) {
	flag.Parse()
	os.Exit(func() int {
		dir, err := os.MkdirTemp("", "balsa-alerts-")
		if err != nil {
			fmt.Println(err)
			return 1
		}
		defer os.RemoveAll(dir)
		programs = dir
		return m.Run()
	}())
}

// startBalsa starts a cluster of Balsa. Its members have all their metrics without further flags.
func startBalsa(t *testing.T, flags ...string) *cluster {
	t.Helper()
	path := *program
	if path == "" {
		var err error
		if path, err = balsa(); err != nil {
			t.Fatal(err)
		}
	}
	return startCluster(t, append([]string{path, "server"}, flags...)...)
}

// backupFlag gives a cluster an archive in its own directory.
const backupFlag = "--backup-url=file://$DIR/archive"

// startComplete starts a cluster of Balsa with certificates and backups, and so with all metrics.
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
	ports := freePorts(t, 2*members)
	url := func(address string) string { return "http://" + address }
	var initial []string
	for i := range c.members {
		m := &member{name: fmt.Sprintf("m%d", i), client: ports[2*i], link: newLink(t, ports[2*i+1])}
		m.args = []string{"--name=" + m.name, "--data-dir=" + filepath.Join(c.dir, m.name),
			"--listen-client-urls=" + url(m.client), "--advertise-client-urls=" + url(m.client),
			"--listen-peer-urls=" + url(ports[2*i+1]), "--initial-advertise-peer-urls=" + url(m.link.address)}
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
	t.Cleanup(func() {
		for _, m := range c.members {
			if m.process != nil {
				_ = m.process.Process.Kill() // its data are not needed any more
				_ = m.process.Wait()
			}
		}
	})
	for _, m := range c.members {
		c.await(t, m)
	}
	return c
}

func (c *cluster) start(t *testing.T, m *member) {
	t.Helper()
	log, err := os.OpenFile(c.log(m), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	m.process = exec.Command(c.program[0], append(c.program[1:len(c.program):len(c.program)], m.args...)...)
	m.process.Stdout, m.process.Stderr = log, log
	if err := m.process.Start(); err != nil {
		t.Fatal(err)
	}
}

func (c *cluster) log(m *member) string { return filepath.Join(c.dir, m.name+".log") }

// stop asks a member to end, and waits for it.
func (c *cluster) stop(t *testing.T, m *member) {
	t.Helper()
	if err := m.process.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	ended := time.AfterFunc(patience, func() { _ = m.process.Process.Kill() })
	_ = m.process.Wait() // etcd ends by the signal, which is no error
	if !ended.Stop() {
		t.Errorf("%s did not end within %v of SIGTERM", m.name, patience)
	}
	m.process = nil
}

// await waits until a member answers a linearizable read.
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
			log, _ := os.ReadFile(c.log(m))
			t.Fatalf("%s does not answer: %v\n%s", m.name, err, log[max(0, len(log)-3000):])
		}
	}
}

// leader returns the member that leads, and the others.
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

// freePorts returns addresses with n free ports. They are below those that the system gives to outgoing
// connections, so that none of these takes a port before its member has it.
func freePorts(t *testing.T, n int) (addresses []string) {
	t.Helper()
	for range 1000 {
		address := fmt.Sprintf("127.0.0.1:%d", 10000+rand.IntN(20000))
		l, err := net.Listen("tcp", address)
		if err != nil {
			continue
		}
		defer l.Close()
		if addresses = append(addresses, address); len(addresses) == n {
			return addresses
		}
	}
	t.Fatal(errors.New("too few ports are free"))
	return nil
}
