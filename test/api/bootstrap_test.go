package api_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// soloCluster is a cluster that server 1 has bootstrapped alone, in a synctest bubble.
type soloCluster struct {
	t     *testing.T
	net   *memnet.Network
	disks map[balsa.NodeID]*memfs.FS
}

func withSolo(t *testing.T, test func(*testing.T, *soloCluster)) {
	synctest.Test(t, func(t *testing.T) { test(t, &soloCluster{t, memnet.New(), map[balsa.NodeID]*memfs.FS{}}) })
}

func servers(ids ...balsa.NodeID) (members []balsa.Member) {
	for _, id := range ids {
		members = append(members, balsa.Member{ID: id, Address: fmt.Sprintf("%d:7000", id)})
	}
	return members
}

func (g *soloCluster) config(id balsa.NodeID, join bool) balsa.Config {
	if g.disks[id] == nil {
		g.disks[id] = memfs.New()
	}
	c := balsa.Config{
		Dir: "data", ID: id, Members: servers(1), FS: g.disks[id], Network: g.net.Host(fmt.Sprintf("%d", id)),
		Logger: slog.New(slog.DiscardHandler), HeartbeatInterval: 300 * time.Millisecond, ElectionTimeout: time.Second,
	}
	if join {
		c.Members, c.Join, c.Listen = nil, c.Cluster(), servers(id)[0].Address
	}
	return c
}

func (g *soloCluster) must(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

func (g *soloCluster) start(id balsa.NodeID) member {
	g.t.Helper()
	machine := &adder{}
	n, err := balsa.Open(g.t.Context(), g.config(id, id != 1), machine)
	g.must(err)
	g.t.Cleanup(func() { n.Abort() })
	return member{n, machine}
}

// change starts a membership change, and sleeps long enough for it to complete.
func (g *soloCluster) change(by func(context.Context, balsa.Change) error, ids ...balsa.NodeID) {
	g.t.Helper()
	ctx, cancel := context.WithTimeout(g.t.Context(), waitMax)
	defer cancel()
	g.must(by(ctx, balsa.Change{Members: servers(ids...), Begin: true, Force: true}))
	time.Sleep(3 * time.Second)
}

// loseFirstMember grows the cluster to three members with the sum 5, and then loses server 1 and its disk. It returns
// server 2.
func (g *soloCluster) loseFirstMember() member {
	first, second := g.start(1), g.start(2)
	g.start(3)
	first.add(g.t, 5, 5)
	g.change(first.ChangeMembers, 1, 2, 3)
	g.must(first.Close())
	delete(g.disks, 1)
	time.Sleep(time.Second)
	return second
}

// startDuplicate starts server 1 with its original configuration. It acknowledges a write before the others reach it.
func (g *soloCluster) startDuplicate() member {
	g.net.BothWays("1", "2", memnet.Link{Down: true})
	g.net.BothWays("1", "3", memnet.Link{Down: true})
	twin := g.start(1)
	twin.add(g.t, 100, 100)
	g.net.BothWays("1", "2", memnet.Link{})
	g.net.BothWays("1", "3", memnet.Link{})
	return twin
}

func (g *soloCluster) expectStop(twin member) {
	g.t.Helper()
	time.Sleep(1500 * time.Millisecond)
	if err := twin.Err(); !errors.Is(err, balsa.ErrDuplicateBootstrap) || !errors.Is(err, balsa.ErrFailed) {
		g.t.Fatalf("the duplicate is a %s with the sum %d: %v", twin.Status().Role, twin.machine.value(), err)
	}
}

// TestDuplicateBootstrap: after a duplicate bootstrap, the member stops permanently once a peer reaches it. Its
// directory can still become a new cluster.
func TestDuplicateBootstrap(t *testing.T) {
	withSolo(t, func(t *testing.T, g *soloCluster) {
		second := g.loseFirstMember()
		term, twin := second.Status().Term, g.startDuplicate()
		g.expectStop(twin)
		g.disks[1] = g.disks[1].Crash(memfs.CrashConfig{})
		twin.Close()
		for _, join := range []bool{false, true} {
			_, err := balsa.Open(t.Context(), g.config(1, join), &adder{})
			if !errors.Is(err, balsa.ErrDuplicateBootstrap) {
				t.Fatalf("the next start: %v", err)
			}
		}
		_, err := balsa.ForceNewCluster(t.Context(), g.config(1, false), true)
		g.must(err)
		twin = g.start(1)
		time.Sleep(3 * time.Second)
		twin.add(t, 1, 101)
		if second.add(t, 1, 6); second.Status().Term != term {
			t.Error("the cluster has had an election")
		}
	})
}

// TestDuplicateBootstrapAndAddedAgain: the leader must not mistake the duplicate member's entries of term 1 for its
// own.
func TestDuplicateBootstrapAndAddedAgain(t *testing.T) {
	withSolo(t, func(t *testing.T, g *soloCluster) {
		second := g.loseFirstMember()
		g.change(second.ChangeMembers, 2, 3)
		g.change(second.ChangeMembers, 1, 2, 3)
		twin := g.startDuplicate()
		g.expectStop(twin)
		twin.Close()

		delete(g.disks, 1)
		machine := &adder{}
		n, err := balsa.Open(t.Context(), g.config(1, true), machine)
		g.must(err)
		defer n.Abort()
		member{n, machine}.add(t, 1, 6)
	})
}

// TestDuplicateBootstrapAndGrowing: a duplicate initial member that the cluster has removed adds the same servers as
// after the first bootstrap.
func TestDuplicateBootstrapAndGrowing(t *testing.T) {
	withSolo(t, func(t *testing.T, g *soloCluster) {
		second := g.loseFirstMember()
		g.change(second.ChangeMembers, 2, 3)
		time.Sleep(12 * time.Second)
		term := second.Status().Term
		g.change(g.startDuplicate().ChangeMembers, 1, 2, 3)
		time.Sleep(3 * time.Second)
		if second.add(t, 1, 6); second.Status().Term != term {
			t.Error("the cluster has had an election")
		}
	})
}

// TestDuplicateBootstrapSparesTheFirst: a second cluster that has grown cannot stop the original initial member, even
// if that is alone again.
func TestDuplicateBootstrapSparesTheFirst(t *testing.T) {
	withSolo(t, func(t *testing.T, g *soloCluster) {
		first, other := g.start(1), g.start(4)
		g.change(first.ChangeMembers, 1, 4)
		g.change(first.ChangeMembers, 1)
		g.must(errors.Join(other.Close(), first.Close()))
		disk := g.disks[1]
		delete(g.disks, 1)
		g.loseFirstMember()
		g.disks[1] = disk
		first = g.start(1)
		time.Sleep(3 * time.Second)
		first.add(t, 1, 1)
	})
}

// TestSingleBootstrap: an initial member that is the only voter recognizes its own learner, even one that advertises no
// address.
func TestSingleBootstrap(t *testing.T) {
	for _, listen := range []string{"2:7000", ":7000"} {
		withSolo(t, func(t *testing.T, g *soloCluster) {
			first, config, machine, members := g.start(1), g.config(2, true), &adder{}, servers(1, 2)
			config.Listen, members[1].Learner = listen, true
			n, err := balsa.Open(t.Context(), config, machine)
			g.must(err)
			defer n.Abort()
			g.must(first.ChangeMembers(t.Context(), balsa.Change{Members: members}))
			member{n, machine}.add(t, 1, 1)
			g.must(first.Close())
			g.start(1)
			member{n, machine}.add(t, 1, 2)
		})
	}
}

// TestGroupDuplicateBootstrap: a host correctly rejoins with an empty directory, but then bootstraps a group again.
func TestGroupDuplicateBootstrap(t *testing.T) {
	withSolo(t, func(t *testing.T, g *soloCluster) {
		open := func(id balsa.NodeID, join bool) *balsa.Host {
			h, err := balsa.OpenHost(t.Context(), g.config(id, join))
			g.must(err)
			t.Cleanup(func() { h.Abort() })
			return h
		}
		f := &fleet{t: t, hosts: []*balsa.Host{open(1, false), open(2, true), open(3, true)}}
		g.change(f.hosts[0].ChangeHosts, 1, 2, 3)
		initial := balsa.GroupConfig{ID: 7, Members: servers(1)}
		join := balsa.GroupConfig{ID: 7, Join: initial.Cluster()}
		first, second, _ := f.join(0, initial), f.join(1, join), f.join(2, join)
		first.add(t, 5, 5)
		g.change(first.ChangeMembers, 1, 2, 3)
		f.stop(0)
		delete(g.disks, 1)
		g.change(second.ChangeMembers, 2, 3)
		g.change(f.hosts[1].ChangeHosts, 2, 3)
		g.change(f.hosts[1].ChangeHosts, 1, 2, 3)
		f.hosts[0] = open(1, true)
		twin := f.join(0, initial)
		twin.add(t, 100, 100)
		g.change(second.ChangeMembers, 1, 2, 3)
		g.expectStop(twin)
		twin.Close()
		g.expectStop(f.join(0, balsa.GroupConfig{ID: 7}))
		g.must(f.hosts[0].Remove(7))
		f.join(0, join).add(t, 1, 6)
	})
}
