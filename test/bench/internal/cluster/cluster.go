// Package cluster runs servers of the etcd API as processes on this host, connects clients, and reads the servers' use
// of CPU, memory and disk. It can delay the links between members, and their fsyncs.
package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/cgroup"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
)

const (
	// Timeout is how long a member may take to start or to stop. It may have to read gigabytes.
	Timeout = 10 * time.Minute

	defaultConnections = 8
	pollInterval       = 5 * time.Millisecond
	mib                = 1 << 20
)

// Server is a way to run a member: a binary and its arguments.
type Server struct {
	Name    string // in the report
	Program string
	Command string // the first argument; none if empty
	Args    []string
	TLS     *Certificates // nil: plain text
	IsEtcd  bool
}

func (s Server) String() string { return s.Name }

// With returns the server with more arguments.
func (s Server) With(args ...string) Server {
	s.Args = slices.Concat(s.Args, args)
	return s
}

// Spec describes a cluster.
type Spec struct {
	Server
	Dir     string // the parent of the data directories; existing data is reused
	Members int
	Port    int // the first member's client port, from FreePort; zero: any

	Link      Link
	SlowDisks bool            // each member's fsyncs pass through its Disk
	Cgroups   []*cgroup.Group // one for each member, or nil

	Connections int  // of the cluster's Client, over all members; zero: a default
	Users       bool // enable authentication, and let Client be an ordinary user
}

// Cluster is running members, and a client.
type Cluster struct {
	Members    Members // the initial ones; the first was the leader at the start
	Added      Members
	Client     *Client // of the initial members
	Root, User Token   // empty without Spec.Users

	spec      Spec
	bandwidth *bandwidth
}

// Start returns when all members serve. They are killed when ctx ends.
func Start(ctx context.Context, spec Spec) (*Cluster, error) {
	c := &Cluster{spec: spec, bandwidth: newBandwidth(spec.Link.BitsPerSecond)}
	if err := c.start(ctx); err != nil {
		return nil, errors.Join(err, c.Stop(syscall.SIGKILL))
	}
	return c, nil
}

// Run starts a cluster, calls use, and stops the cluster with a signal. It fails if a member has crashed.
func Run(ctx context.Context, spec Spec, stop syscall.Signal, use func(*Cluster) error) error {
	c, err := Start(ctx, spec)
	if err != nil {
		return err
	}
	err = use(c)
	return errors.Join(err, c.Stop(stop))
}

func (c *Cluster) start(ctx context.Context) error {
	if err := c.createMembers(); err != nil {
		return err
	}
	var peers []string
	for _, m := range c.Members {
		peers = append(peers, m.Name+"="+m.advertisedPeerURL())
	}
	for _, m := range c.Members {
		m.Server = m.Server.With("--initial-cluster", strings.Join(peers, ","))
		if err := m.Start(ctx); err != nil {
			return err
		}
	}
	if err := c.connect(ctx); err != nil {
		return err
	}
	if c.spec.Members == 1 && !c.spec.Users {
		return nil
	}
	if err := c.prepare(ctx); err != nil {
		return err
	}
	return c.connect(ctx) // in the new order, and as the user
}

func (c *Cluster) createMembers() (err error) {
	port := c.spec.Port
	if port == 0 {
		port, err = FreePort(c.spec.Members)
	}
	if err != nil {
		return err
	}
	for i := range c.spec.Members {
		number := strconv.Itoa(i + 1)
		m, err := c.newMember("n"+number, filepath.Join(c.spec.Dir, number), MemberPort(port, i))
		if err != nil {
			return err
		}
		if c.spec.Cgroups != nil {
			m.cgroup = c.spec.Cgroups[i]
		}
		c.Members = append(c.Members, m)
	}
	return os.MkdirAll(c.spec.Dir, 0o700)
}

func (c *Cluster) newMember(name, dir string, port int) (m *Member, err error) {
	m = &Member{Server: c.spec.Server, Name: name, Dir: dir, Port: port, peerPort: port + 1}
	m.hasSlowDisk = c.spec.SlowDisks
	if c.spec.Link != (Link{}) {
		m.proxy, err = startProxy(m.peerPort, c.spec.Link.RTT, c.bandwidth)
	}
	return m, err
}

// connect replaces the client, and waits until every member serves it. A member rejects a token until it has applied
// the login.
func (c *Cluster) connect(ctx context.Context) error {
	client, err := c.Members.Dial(cmp.Or(c.spec.Connections, defaultConnections), c.User)
	if err != nil {
		return err
	}
	c.Client.Close()
	c.Client = client
	for i, m := range c.Members {
		if err := m.Await(ctx, func(ctx context.Context) error { return client.Ready(ctx, i) }); err != nil {
			return err
		}
	}
	return nil
}

// prepare puts the leader first, and enables authentication.
func (c *Cluster) prepare(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	leader, err := c.findLeader(ctx)
	if err != nil {
		return fmt.Errorf("find the leader: %w", err)
	}
	c.Members[0], c.Members[leader] = c.Members[leader], c.Members[0]
	if !c.spec.Users {
		return nil
	}
	c.Root, c.User, err = enableAuth(ctx, c.Client.Conns[0])
	if err != nil {
		return fmt.Errorf("enable authentication: %w", err)
	}
	return nil
}

func (c *Cluster) findLeader(ctx context.Context) (int, error) {
	for {
		for i := range c.Members {
			isLeader, err := c.Client.IsLeader(ctx, i)
			if isLeader || err != nil {
				return i, err
			}
		}
		load.Sleep(ctx, pollInterval)
	}
}

// AddReplica starts a new replica. It does not wait until the replica serves.
func (c *Cluster) AddReplica(ctx context.Context) (*Member, error) {
	port, err := FreePort(1)
	if err != nil {
		return nil, err
	}
	name := "r" + strconv.Itoa(len(c.Added)+1)
	m, err := c.newMember(name, filepath.Join(c.spec.Dir, name), port)
	if err != nil {
		return nil, err
	}
	first := c.Members[0]
	m.Server = m.Server.With("--join", first.url(first.Port), "--replica")
	c.Added = append(c.Added, m)
	return m, m.Start(ctx)
}

// Stop kills the added members, and sends a signal to the initial ones. It may be called again.
func (c *Cluster) Stop(signal syscall.Signal) error {
	c.Client.Close()
	err := c.Added.Stop(syscall.SIGKILL)
	if signal != syscall.SIGKILL {
		// The leader is last, or it would wait for a transfer of leadership to a member that is stopping too.
		err = errors.Join(err, c.Members[1:].Stop(signal))
	}
	err = errors.Join(err, c.Members.Stop(signal))
	for _, m := range slices.Concat(c.Members, c.Added) {
		if m.proxy != nil {
			m.proxy.listener.Close()
		}
	}
	return err
}
