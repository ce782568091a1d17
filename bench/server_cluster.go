package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/bench/internal/cgroup"
)

// engine is a way to run a server: a binary and its first arguments.
type engine struct {
	name    string
	program string
	args    []string
	isEtcd  bool
	certs   *certificates // nil: no TLS

	links     []*slowLink // one for each member; nil: peers connect directly
	slowDisks bool
	cgroups   []*cgroup.Group // one for each member, or nil
}

func (e engine) String() string { return e.name }

const (
	// serverTimeout is how long a server may take to start or to stop. It may have to read gigabytes.
	serverTimeout = 10 * time.Minute
	// portStep is the distance between the ports of two members, as in "balsa dev": see freeDevPort.
	portStep = 100
)

// serverProcess is a member that runs in its own process.
type serverProcess struct {
	engine    engine
	name, dir string
	port      int           // for clients
	peerPort  int           // zero: port+1
	cluster   []string      // additional arguments that select its cluster
	link      *slowLink     // nil: no proxy
	disk      slowDisk      // in effect with engine.slowDisks
	cgroup    *cgroup.Group // nil: that of this process
	isNice    bool          // it gets only the CPU time that the others leave

	cmd    *exec.Cmd
	exited chan struct{} // closed after the process has exited and err is set
	err    error
}

func (p *serverProcess) address() string { return fmt.Sprintf("127.0.0.1:%d", p.port) }
func (p *serverProcess) peerURL() string { return p.url(cmp.Or(p.peerPort, p.port+1)) }
func (p *serverProcess) logFile() string { return p.dir + ".log" }

func (p *serverProcess) advertisedPeerURL() string {
	if p.link != nil {
		return p.url(p.link.port())
	}
	return p.peerURL()
}

func (p *serverProcess) url(port int) string {
	if p.engine.certs != nil {
		return fmt.Sprintf("https://127.0.0.1:%d", port)
	}
	return fmt.Sprintf("http://127.0.0.1:%d", port)
}

// start starts the process. It does not wait until the server is ready.
func (p *serverProcess) start(ctx context.Context) error {
	log, err := os.Create(p.logFile())
	if err != nil {
		return err
	}
	defer log.Close() // the child has its own descriptor
	url := p.url(p.port)
	args := slices.Concat([]string{p.engine.program}, p.engine.args[:min(1, len(p.engine.args))], []string{
		"--name", p.name, "--data-dir", p.dir, "--listen-client-urls", url, "--advertise-client-urls", url,
		"--listen-peer-urls", p.peerURL(), "--initial-advertise-peer-urls", p.advertisedPeerURL(),
		"--log-level", "warn",
	}, p.engine.certs.flags(), p.cluster, p.engine.args[min(1, len(p.engine.args)):])
	if p.isNice {
		args = append([]string{"nice", "-n", "19"}, args...)
	}
	if p.cgroup != nil {
		args = p.cgroup.Wrap(args)
	}
	p.cmd = exec.CommandContext(ctx, args[0], args[1:]...)
	p.cmd.Stdout, p.cmd.Stderr = log, log
	p.exited = make(chan struct{})
	if p.engine.slowDisks {
		err = p.disk.start(p.cmd, p.exited)
	} else {
		err = p.cmd.Start()
	}
	if err != nil {
		return err
	}
	go func() {
		p.err = p.cmd.Wait()
		close(p.exited)
	}()
	return nil
}

// stop sends a signal, and waits for the process to exit.
func (p *serverProcess) stop(signal syscall.Signal) error {
	if p.cmd == nil || p.cmd.Process == nil {
		return nil
	}
	p.cmd.Process.Signal(signal)
	late := time.AfterFunc(serverTimeout, func() { p.cmd.Process.Kill() })
	defer late.Stop()
	<-p.exited
	var exit *exec.ExitError
	if errors.As(p.err, &exit) {
		if how, ok := exit.Sys().(syscall.WaitStatus); ok && how.Signaled() && how.Signal() == signal {
			return nil // etcd re-raises SIGTERM after a clean shutdown
		}
	}
	if p.err != nil {
		return p.failure()
	}
	return nil
}

// failure returns the process's exit error, with the tail of its log.
func (p *serverProcess) failure() error {
	log, _ := os.ReadFile(p.logFile())
	return fmt.Errorf("%s, %s: %w: %s", p.engine.name, p.name, p.err, log[max(0, len(log)-1000):])
}

// serverCluster is the members of a cluster, and a client.
type serverCluster struct {
	members []*serverProcess
	client  *storeClient
}

// open starts n members with their data below dir, and returns when all of them are ready. Existing data is reused.
func (r *storeRun) open(ctx context.Context, e engine, dir string, n int) (*serverCluster, error) {
	c, err := startServers(ctx, e, dir, memberPorts(r.port, n))
	if err != nil {
		return nil, err
	}
	if err = c.client.grantLease(ctx); err == nil {
		err = c.client.connect(c.members)
	}
	if err != nil {
		return nil, errors.Join(err, c.stop(syscall.SIGKILL))
	}
	return c, nil
}

// memberPorts returns the client port and the peer port of n members.
func memberPorts(base, n int) (ports []int) {
	for i := range n {
		ports = append(ports, base+portStep*i, base+portStep*i+1)
	}
	return ports
}

// startServers starts a member for each pair of a client port and a peer port, and returns when all of them serve.
func startServers(ctx context.Context, e engine, dir string, ports []int) (*serverCluster, error) {
	c := &serverCluster{}
	var initial []string
	for i := range len(ports) / 2 {
		p := &serverProcess{engine: e, name: fmt.Sprintf("n%d", i+1), dir: filepath.Join(dir, strconv.Itoa(i+1)),
			port: ports[2*i], peerPort: ports[2*i+1]}
		if e.cgroups != nil {
			p.cgroup = e.cgroups[i]
		}
		if e.links != nil {
			p.link = e.links[i]
			go p.link.serve(p.peerPort)
		}
		initial = append(initial, p.name+"="+p.advertisedPeerURL())
		c.members = append(c.members, p)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	for _, p := range c.members {
		p.cluster = []string{"--initial-cluster", strings.Join(initial, ",")}
		if err := p.start(ctx); err != nil {
			return nil, errors.Join(err, c.stop(syscall.SIGKILL))
		}
	}
	var err error
	if c.client, err = dialServers(c.members, storeConnections, ""); err == nil {
		err = c.await(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, c.stop(syscall.SIGKILL))
	}
	return c, nil
}

// await waits until every member serves a linearizable read. It fails early if a process exits.
func (c *serverCluster) await(ctx context.Context) error {
	for i, p := range c.members {
		waiting, cancel := context.WithTimeout(ctx, serverTimeout)
		go func() {
			select {
			case <-p.exited:
				cancel()
			case <-waiting.Done():
			}
		}()
		err := c.client.ready(waiting, i)
		cancel()
		if err != nil {
			select {
			case <-p.exited:
				return p.failure()
			default:
				return fmt.Errorf("%s, %s does not respond: %w", p.engine.name, p.name, err)
			}
		}
	}
	return nil
}

// stop stops all members at the same time.
func (c *serverCluster) stop(signal syscall.Signal) error {
	if c.client != nil {
		c.client.close()
	}
	errs := make(chan error, len(c.members))
	for _, p := range c.members {
		go func() { errs <- p.stop(signal) }()
	}
	var all error
	for range c.members {
		all = errors.Join(all, <-errs)
	}
	return all
}

// cpu returns the total CPU time of all members.
func (c *serverCluster) cpu() (sum time.Duration) {
	for _, p := range c.members {
		sum += processCPU(p.cmd.Process.Pid)
	}
	return sum
}

// residentMiB returns the resident memory of the process.
func (p *serverProcess) residentMiB() float64 {
	return procField(p.cmd.Process.Pid, "status", "VmRSS:") / 1024
}

// residentMiB returns the resident memory of all members.
func (c *serverCluster) residentMiB() (sum float64) {
	for _, p := range c.members {
		sum += p.residentMiB()
	}
	return sum
}

// written returns how many bytes were written to the members' disk, including the file system's journal and the writes
// of other processes.
func (c *serverCluster) written() float64 { return diskWritten(filepath.Dir(c.members[0].dir)) }

// procField returns a named numeric field from a process's file in /proc. It is zero if there is no /proc.
func procField(pid int, file, name string) float64 {
	b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	for line := range strings.Lines(string(b)) {
		if value, ok := strings.CutPrefix(line, name); ok {
			n, _ := strconv.ParseFloat(strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(value), "kB")), 64)
			return n
		}
	}
	return 0
}
