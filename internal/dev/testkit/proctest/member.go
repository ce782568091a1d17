package proctest

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Ready is what a server logs once it serves clients.
const Ready = "ready to serve client requests"

// Member is a server of Balsa or etcd that a test can start several times. Cluster.Add creates one. A test that has the
// whole command line can instead set Binary and Args itself.
type Member struct {
	// These describe the member. Changing one does not change Args.
	Name   string
	Dir    string // its data directory
	Client string // its address for clients, as host:port
	Peer   string // the URL at which the other members reach it

	// These apply to the next start.
	Binary string
	Args   []string
	Env    []string // if nil, it has the environment of the test

	*Process // of the latest start, or nil

	cluster *Cluster // nil unless Cluster.Add has created it
}

// Start starts the member, and does not wait for it.
func (m *Member) Start(t testing.TB) {
	t.Helper()
	m.StartWith(t, m.Args)
}

// StartWith is Start with other arguments, for this start only.
func (m *Member) StartWith(t testing.TB, args []string) {
	t.Helper()
	cmd := exec.Command(m.Binary, args...)
	cmd.Env = m.Env
	if m.cluster == nil {
		m.Process = Start(t, cmd)
		return
	}
	m.Process = m.cluster.start(t, cmd)
}

// Restart kills the member if it is running, and starts it again.
func (m *Member) Restart(t testing.TB) {
	t.Helper()
	m.Kill()
	m.Start(t)
}

// Stop is Process.Stop, except that etcd may exit by the signal.
func (m *Member) Stop() error { return stopServer(m.Process) }

func stopServer(p *Process) error {
	err := p.Stop()
	isEtcd := strings.HasPrefix(filepath.Base(p.Cmd.Path), "etcd-") // as test/conformance/build.sh names it
	if _, exited := errors.AsType[*exec.ExitError](err); exited && isEtcd {
		return nil
	}
	return err
}

// AwaitReady waits until the member logs that it serves clients. That needs JSON logs at the level info.
func (m *Member) AwaitReady(t testing.TB) {
	t.Helper()
	m.AwaitLog(t, `"msg":"`+Ready+`"`)
}

// AwaitResponse repeats a request until it succeeds. It fails the test at once if the member exits.
func (m *Member) AwaitResponse(t testing.TB, request func() error) {
	t.Helper()
	var err error
	defer func() {
		if err != nil {
			t.Logf("the last request to %s failed: %v", m.Name, err)
		}
	}()
	Await(t, fmt.Sprintf("a response from %s", m.Name), func() bool {
		m.RequireRunning(t)
		err = request()
		return err == nil
	})
}

// RequireRunning fails the test if the member has exited.
func (m *Member) RequireRunning(t testing.TB) {
	t.Helper()
	if m.Exited() {
		t.Fatalf("%s has exited: %v\n%s", m.Name, m.Cmd.ProcessState, m.Log.Tail())
	}
}

// Flag returns the value of a flag that Args has as two arguments, or "".
func (m *Member) Flag(name string) string {
	if i := slices.Index(m.Args, name); i >= 0 {
		return m.Args[i+1]
	}
	return ""
}

// SetFlag changes the value of such a flag, or appends the flag.
func (m *Member) SetFlag(name, value string) {
	m.Args = slices.Clone(m.Args) // or a test that has saved the arguments could not go back to them
	if i := slices.Index(m.Args, name); i >= 0 {
		m.Args[i+1] = value
		return
	}
	m.Args = append(m.Args, name, value)
}

// SetInitialCluster adds the flags with which etcd bootstraps a cluster of these members, which include m.
func (m *Member) SetInitialCluster(members ...*Member) {
	m.SetFlag("--advertise-client-urls", m.Flag("--listen-client-urls"))
	m.SetFlag("--initial-advertise-peer-urls", m.Peer)
	m.SetFlag("--initial-cluster", InitialCluster(members...))
}

// InitialCluster returns the value of --initial-cluster for these members.
func InitialCluster(members ...*Member) string {
	var all []string
	for _, m := range members {
		all = append(all, m.Name+"="+m.Peer)
	}
	return strings.Join(all, ",")
}
