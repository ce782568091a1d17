package api_test

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

func unbound(c *balsa.Config) { c.Members, c.Listen = nil, servers(c.ID)[0].Address }

func (g *soloCluster) startWith(id balsa.NodeID, changes ...func(*balsa.Config)) member {
	g.t.Helper()
	c, machine := g.config(id, false), &adder{}
	for _, change := range changes {
		change(&c)
	}
	return member{started(balsa.Open(simulatedMinute(g.t), c, machine))(g.t), machine}
}

func (g *soloCluster) expectUnbound(m member) {
	g.t.Helper()
	s := m.Status()
	if names, _ := g.disks[s.ID].List("data"); s.Cluster != 0 || !slices.Equal(names, []string{"lock"}) {
		g.t.Fatalf("the server is in cluster %x, and has the files %q", s.Cluster, names)
	}
}

// TestWaitingServer: it joins a restored cluster by a snapshot, continues its archive, and resumes after a crash.
func TestWaitingServer(t *testing.T) {
	withSolo(t, func(t *testing.T, g *soloCluster) {
		var backup bytes.Buffer
		first := g.start(1)
		first.add(t, 5, 5)
		_, err := first.Backup(t.Context(), &backup, balsa.Linearizable)
		g.must(errors.Join(err, first.Close()))
		delete(g.disks, 1)
		_, err = balsa.Restore(g.config(1, false), &backup)
		g.must(err)

		archive := &balsa.Archive{Store: newBucket()}
		archived := func(c *balsa.Config) { c.Archive = archive }
		first, second := g.startWith(1, unbound, archived), g.startWith(2, unbound, archived)
		g.change(first.ChangeMembers, 1, 2)
		second.expectVoter(t, 5)
		g.must(first.TransferLeadership(t.Context(), 2))
		second.add(t, 1, 6)
		time.Sleep(30 * time.Second)
		a, b := first.Status(), second.Status()
		if a.Cluster != b.Cluster || b.Archive.Index != b.LastIndex || b.Archive.Error != "" ||
			a.Archive.History != b.Archive.History {
			t.Fatalf("the initial member has %+v, the added server %+v", a, b)
		}
		g.disks[2] = g.disks[2].Crash(memfs.CrashConfig{})
		second.Abort()
		if second = g.startWith(2, unbound); second.Status().Cluster != a.Cluster {
			t.Fatalf("after the restart: %+v", second.Status())
		}
		second.expectVoter(t, 6)
	})
}

// TestWaitingCalls: no call hangs or binds the directory, which can then bootstrap a cluster.
func TestWaitingCalls(t *testing.T) {
	withSolo(t, func(t *testing.T, g *soloCluster) {
		var log bytes.Buffer
		m := g.startWith(1, unbound, func(c *balsa.Config) {
			c.Logger, c.ScrubInterval, c.AutoReplace = slog.New(slog.NewTextHandler(&log, nil)), time.Second, true
			c.Archive = &balsa.Archive{Store: newBucket()}
		})
		errOf := func(_ any, err error) error { return err }
		for name, err := range map[string]error{
			"Propose":       errOf(m.Propose(simulatedMinute(t), 1)),
			"Read":          errOf(m.Read(simulatedMinute(t), balsa.Linearizable)),
			"NewSession":    errOf(m.NewSession(simulatedMinute(t))),
			"Dial":          errOf(m.Dial(simulatedMinute(t), 2)),
			"Backup":        errOf(m.Backup(simulatedMinute(t), io.Discard, balsa.Local)),
			"Transfer":      m.TransferLeadership(simulatedMinute(t), 0),
			"ChangeMembers": m.ChangeMembers(simulatedMinute(t), balsa.Change{Members: servers(1), Force: true}),
			"a second Open": errOf(balsa.Open(t.Context(), g.config(1, false), &adder{})),
		} {
			if err == nil {
				t.Errorf("%s has succeeded", name)
			}
		}
		g.must(errors.Join(errOf(m.Compact(t.Context())), m.Err(), m.Close(), m.Close()))
		if g.expectUnbound(m); strings.Count(log.String(), "waiting to be added") != 1 {
			t.Errorf("the log is\n%s", &log)
		}
		g.start(1).add(t, 1, 1)
	})
}

// TestWaitingStaysUnbound: a query, another waiting server, a wrong ID and a wrong certificate do not bind it.
func TestWaitingStaysUnbound(t *testing.T) {
	withSolo(t, func(t *testing.T, g *soloCluster) {
		var revoked atomic.Bool
		secure := withTLS(testcerts.New(t, testcerts.NewCA(t)))
		secure.VerifyMember = func(id balsa.NodeID, _ *x509.Certificate) error {
			if id == 1 && revoked.Load() {
				return errors.New("revoked")
			}
			return nil
		}
		address := func(id balsa.NodeID) string { return fmt.Sprintf("127.0.0.1:700%d", id) }
		listed := func(id, at balsa.NodeID) balsa.Change {
			members := []balsa.Member{{ID: 1, Address: address(1)}, {ID: id, Address: address(at)}}
			return balsa.Change{Members: members, Begin: true, Force: true}
		}
		change := func(c *balsa.Config) {
			c.TLS, c.Network, c.Listen, c.Members = secure, g.net.Host("127.0.0.1"), address(c.ID), nil
			c.Seek = func(context.Context) []string { return []string{address(1), address(2), address(3)} }
			if c.ID == 1 {
				c.Members = listed(2, 2).Members[:1]
			}
		}
		first, second, third := g.startWith(1, change), g.startWith(2, change), g.startWith(3, change)
		first.add(t, 5, 5)
		for _, id := range []balsa.NodeID{9, 2} {
			revoked.Store(id == 2)
			g.must(first.ChangeMembers(simulatedMinute(t), listed(id, 2)))
			time.Sleep(5 * time.Second)
			g.expectUnbound(second)
			g.must(first.ChangeMembers(simulatedMinute(t), balsa.Change{Members: listed(2, 2).Members[:1]}))
		}
		revoked.Store(false)
		g.must(first.ChangeMembers(simulatedMinute(t), listed(2, 2)))
		second.expectVoter(t, 5)
		g.expectUnbound(third)
	})
}

// TestWaitingTwoClusters: the second cluster dials while the first one's ID is being written, and is rejected.
func TestWaitingTwoClusters(t *testing.T) {
	withSolo(t, func(t *testing.T, g *soloCluster) {
		first, other := g.start(1), g.startWith(3, func(c *balsa.Config) { c.Members = servers(3) })
		first.add(t, 5, 5)
		other.add(t, 100, 100)
		m := g.startWith(2, unbound)
		var stalled atomic.Bool
		g.disks[2].SetHook(func(memfs.Op, string) error {
			if !stalled.Swap(true) {
				time.Sleep(4 * time.Second)
			}
			return nil
		})
		g.change(first.ChangeMembers, 1, 2)
		g.change(other.ChangeMembers, 2, 3)
		m.expectVoter(t, 5)
		if other.add(t, 1, 101); !other.Status().Members[0].Learner {
			t.Errorf("the other cluster has the members %+v", other.Status().Members)
		}
	})
}

// TestWaitingCrash: the disk fails at each operation of the join, and the server restarts with the same Config.
func TestWaitingCrash(t *testing.T) {
	long.Sweep(t)
	for n, fired := 2, true; fired && !t.Failed(); n++ {
		withSolo(t, func(t *testing.T, g *soloCluster) {
			first, second := g.start(1), g.startWith(2, unbound)
			first.add(t, 5, 5)
			fault := &memfs.Fault{N: n / 2, Err: syscall.EIO, Final: true}
			g.disks[2].SetHook(fault.Hook)
			g.must(first.ChangeMembers(t.Context(), balsa.Change{Members: servers(1, 2), Begin: true, Force: true}))
			time.Sleep(100 * time.Millisecond)
			if fired = fault.Fired(); second.Status().Cluster == 0 && !errors.Is(second.Err(), balsa.ErrFailed) {
				t.Fatalf("operation %d: the server has neither joined nor stopped: %v", fault.N, second.Err())
			}
			g.disks[2] = g.disks[2].Crash(memfs.CrashConfig{Probability: float64(n % 2)})
			second.Abort()
			g.startWith(2, unbound).expectVoter(t, 5)
		})
	}
}

// TestWaitingAfterDiskLoss: a former member gets no data, until it is replaced.
func TestWaitingAfterDiskLoss(t *testing.T) {
	withWipeable(t, 3, func(t *testing.T, w *wipeable) {
		w.bootstrap()
		w.wipe(3)
		m := w.startWith(3, unbound)
		if time.Sleep(10 * time.Second); m.Status().LastIndex != 0 {
			t.Fatalf("the empty member was accepted: %+v", m.Status())
		}
		m.Abort()
		w.change = unbound
		w.must(balsa.Replace(simulatedMinute(t), w.config(3)))
		w.start(3)
		w.nodes[3].expectVoter(t, 5)

		w.wipe(2)
		w.start(2)
		w.nodes[2].expectVoter(t, 5)
	})
}

// TestReplaceFindsTheCluster: without an identity file, it is the cluster that dials the member.
func TestReplaceFindsTheCluster(t *testing.T) {
	withWipeable(t, 3, func(t *testing.T, w *wipeable) {
		w.bootstrap()
		w.change = func(c *balsa.Config) { unbound(c); c.AutoReplace = false }
		w.wipe(3)
		w.must(balsa.Replace(simulatedMinute(t), w.config(3)))
		w.start(3)
		w.nodes[3].expectVoter(t, 5)

		w.must(w.nodes[2].Close())
		for _, name := range []string{"data/identity", "data/mirror/identity"} {
			w.must(w.disks[2].Remove(name))
			f, err := w.disks[2].Create(name)
			w.must(err)
			w.must(f.Close())
		}
		w.must(balsa.Replace(simulatedMinute(t), w.config(2)))
		w.start(2)
		w.nodes[2].expectVoter(t, 5)

		err := balsa.Replace(simulatedMinute(t), w.config(4))
		if !errors.Is(err, balsa.ErrNoLeader) || !strings.Contains(err.Error(), "Config.Join") {
			t.Fatalf("a server that no cluster lists: %v", err)
		}
	})
}

// TestWaitingHost: no group starts until the host is added.
func TestWaitingHost(t *testing.T) {
	withSolo(t, func(t *testing.T, g *soloCluster) {
		c, group := g.config(2, false), balsa.GroupConfig{ID: 7, Members: servers(2)}
		unbound(&c)
		second := started(balsa.OpenHost(t.Context(), c))(t)
		_, errJoin := balsa.StartGroup(simulatedMinute(t), second, group, &adder{})
		_, errRestore := second.Restore(8, strings.NewReader(""))
		if text := fmt.Sprint(errJoin, errRestore); strings.Count(text, "in no cluster yet") != 2 {
			t.Fatal(text)
		}
		first := started(balsa.OpenHost(t.Context(), g.config(1, false)))(t)
		go first.ChangeHosts(t.Context(), balsa.Change{Members: servers(1, 2), Force: true})
		for sum := 1; sum <= 2; sum++ {
			machine := &adder{}
			member{started(balsa.StartGroup(simulatedMinute(t), second, group, machine))(t), machine}.add(t, 1, sum)
			c.FS = c.FS.(*memfs.FS).Crash(memfs.CrashConfig{})
			second.Abort()
			second = started(balsa.OpenHost(t.Context(), c))(t)
		}
	})
}

// TestWaitingAnyPort uses real files and sockets.
func TestWaitingAnyPort(t *testing.T) {
	c := newCluster(t, 1)
	c.add(0, 5)
	m := openWaiting(t, 2, "127.0.0.1:0")
	all := append(slices.Clone(c.members), balsa.Member{ID: 2, Address: m.Address()})
	if err := c.change(0, balsa.Change{Members: all, Force: true}); err != nil {
		t.Fatal(err)
	}
	m.expectVoter(t, 5)
}

func openWaiting(t *testing.T, id balsa.NodeID, address string) member {
	c, machine := balsa.Config{Dir: t.TempDir() + "/data", ID: id, Listen: address}, &adder{}
	c.Logger = slog.New(slog.DiscardHandler)
	return member{started(balsa.Open(t.Context(), c, machine))(t), machine}
}

// TestWaitingForReleasedLeader: the handshake of the latest release binds a waiting server.
func TestWaitingForReleasedLeader(t *testing.T) {
	long.Test(t)
	t.Parallel()
	program := released.BuildLatest(t, released.Member)
	addresses := []string{loopback.Address(t), loopback.Address(t), loopback.Address(t)}
	var old *process
	for _, id := range []string{"1", "2"} {
		old = &process{t: t, args: append([]string{id, t.TempDir()}, addresses...)}
		old.start(program)
		defer old.stop()
	}
	old.ask("add 5")
	openWaiting(t, 3, addresses[2]).expectVoter(t, 5)
}

// TestWaitingTwentyAtOnce: each server is added by a call of its own, on the leader or a follower.
func TestWaitingTwentyAtOnce(t *testing.T) {
	withWipeable(t, 3, func(t *testing.T, w *wipeable) {
		w.bootstrap()
		var added []member
		results := make(chan error, 20)
		for id := range balsa.NodeID(cap(results)) {
			added = append(added, w.startWith(id+4, unbound))
		}
		for id := range balsa.NodeID(len(added)) {
			go func() { results <- w.nodes[id%3+1].AddMember(simulatedMinute(t), servers(id + 4)[0]) }()
		}
		for range added {
			w.must(<-results)
		}
		for _, m := range added {
			if m.expectVoter(t, 5); len(m.Status().Members) != 23 {
				t.Fatalf("the members are %+v", m.Status().Members)
			}
		}
	})
}
