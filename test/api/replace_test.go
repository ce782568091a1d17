package api_test

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// wipeable is a cluster with AutoReplace, in a bubble.
type wipeable struct {
	*soloCluster
	size   int
	change func(*balsa.Config)
	nodes  map[balsa.NodeID]member
}

func withWipeable(t *testing.T, size int, test func(*testing.T, *wipeable)) {
	withSolo(t, func(t *testing.T, g *soloCluster) {
		test(t, &wipeable{g, size, func(*balsa.Config) {}, map[balsa.NodeID]member{}})
	})
}

func (w *wipeable) config(id balsa.NodeID) balsa.Config {
	c := w.soloCluster.config(id, false)
	c.Members, c.AutoReplace = servers(1, 2, 3, 4, 5)[:w.size], true
	w.change(&c)
	return c
}

func (w *wipeable) start(ids ...balsa.NodeID) {
	w.t.Helper()
	for _, id := range ids {
		machine := &adder{}
		w.nodes[id] = member{started(balsa.Open(simulatedMinute(w.t), w.config(id), machine))(w.t), machine}
	}
}

// bootstrap starts all members, and makes the sum 5.
func (w *wipeable) bootstrap() {
	w.start([]balsa.NodeID{1, 2, 3, 4, 5}[:w.size]...)
	w.nodes[1].add(w.t, 5, 5)
	time.Sleep(2 * time.Second)
}

func (w *wipeable) wipe(ids ...balsa.NodeID) {
	for _, id := range ids {
		w.nodes[id].Abort()
		delete(w.disks, id)
	}
}

// expectVoter waits until m has caught up and all members vote.
func (m member) expectVoter(t *testing.T, sum int) {
	t.Helper()
	if _, err := m.Read(simulatedMinute(t), balsa.Linearizable); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the promotion", func() bool { return m.Status().MembersPending == "" })
	m.expect(t, sum)
	if s := m.Status(); slices.ContainsFunc(s.Members, func(m balsa.Member) bool { return m.Learner }) {
		t.Fatalf("the members are %+v", s.Members)
	}
}

func joining(c *balsa.Config) {
	c.Members, c.Join, c.Listen = nil, c.Cluster(), servers(c.ID)[0].Address
}

// TestAutoReplace: each member in turn loses its disk while it is the leader, and restarts with the same Config.
func TestAutoReplace(t *testing.T) {
	for _, join := range []bool{false, true} {
		withWipeable(t, 3, func(t *testing.T, w *wipeable) {
			if w.bootstrap(); join {
				w.change = joining
			}
			for i, id := range []balsa.NodeID{1, 2, 3, 1} {
				if leader := w.nodes[id].Status().Leader; leader != id {
					w.must(w.nodes[leader].TransferLeadership(t.Context(), id))
				}
				w.wipe(id)
				w.start(id)
				w.nodes[id].expectVoter(t, 5+i)
				w.nodes[id].add(t, 1, 6+i)
			}
		})
	}
}

// TestAutoReplaceStartsFirst: two of five are empty, and start before any peer can notify them.
func TestAutoReplaceStartsFirst(t *testing.T) {
	withWipeable(t, 5, func(t *testing.T, w *wipeable) {
		w.bootstrap()
		for _, n := range w.nodes {
			n.Abort()
		}
		w.wipe(1, 2)
		w.start(1, 2)
		time.Sleep(3 * time.Second)
		w.start(3, 4, 5)
		w.nodes[1].expectVoter(t, 5)
		w.nodes[2].expectVoter(t, 5)
	})
}

// TestAutoReplaceWithOutdatedPeer: a peer that has missed the replacement does not stop the new directory.
func TestAutoReplaceWithOutdatedPeer(t *testing.T) {
	withWipeable(t, 5, func(t *testing.T, w *wipeable) {
		w.bootstrap()
		for _, n := range w.nodes {
			n.Abort()
		}
		w.wipe(1)
		w.start(1, 2, 3, 4)
		w.nodes[1].expectVoter(t, 5)
		for _, other := range []string{"2", "3", "4"} {
			w.net.BothWays("5", other, memnet.Link{Down: true})
		}
		w.start(5)
		time.Sleep(5 * time.Second)
		w.nodes[1].add(t, 1, 6)
	})
}

// TestAutoReplaceSparesTheLiving: a second server with a member's ID waits, even if the leader cannot reach the first.
func TestAutoReplaceSparesTheLiving(t *testing.T) {
	withWipeable(t, 3, func(t *testing.T, w *wipeable) {
		w.bootstrap()
		before := w.nodes[1].Status()
		id := before.Leader%3 + 1
		living := w.nodes[id]
		w.change = func(c *balsa.Config) {
			c.FS, c.Network, c.Members[id-1].Address = memfs.New(), w.net.Host("twin"), "twin:7000"
		}
		w.start(id)
		time.Sleep(5 * time.Second)
		w.net.BothWays(id.Hex(), before.Leader.Hex(), memnet.Link{Down: true})
		time.Sleep(30 * time.Second)
		if now := w.nodes[before.Leader].Status().Members; !slices.Equal(now, before.Members) {
			t.Fatalf("the members are %+v, want %+v", now, before.Members)
		}
		living.Abort()
		w.nodes[id].expectVoter(t, 5)
	})
}

// TestAutoReplaceNeedsQuorum: an empty majority that has met the survivor never bootstraps, also after a restart.
func TestAutoReplaceNeedsQuorum(t *testing.T) {
	withWipeable(t, 3, func(t *testing.T, w *wipeable) {
		w.bootstrap()
		disk := w.disks[3]
		w.wipe(2, 3)
		w.start(2, 3)
		for _, n := range w.nodes {
			n.Abort()
		}
		for _, ids := range [][]balsa.NodeID{{2, 3}, {1}} {
			w.start(ids...)
			time.Sleep(10 * time.Second)
			if s := w.nodes[2].Status(); s.LastIndex != 0 || w.nodes[2].Err() != nil {
				t.Fatalf("an empty member has %d entries: %v", s.LastIndex, w.nodes[2].Err())
			}
		}
		w.wipe(3)
		w.disks[3] = disk
		w.start(3)
		w.nodes[2].expectVoter(t, 5)
	})
}

// TestEmptyMajorityStops: empty members that have bootstrapped stop permanently when the survivor returns.
func TestEmptyMajorityStops(t *testing.T) {
	withWipeable(t, 3, func(t *testing.T, w *wipeable) {
		w.bootstrap()
		before, disk := w.nodes[1].Status(), w.disks[3]
		w.nodes[1].Abort()
		w.wipe(2, 3)
		w.change = withUnsafeBootstrap
		w.start(2, 3)
		w.nodes[2].add(t, 100, 100)
		w.start(1)
		for _, id := range []balsa.NodeID{2, 3} {
			w.expectStop(w.nodes[id])
			w.nodes[id].Abort()
			if _, err := balsa.Open(t.Context(), w.config(id), &adder{}); !errors.Is(err, balsa.ErrDuplicateBootstrap) {
				t.Fatalf("the next start: %v", err)
			}
		}
		if s := w.nodes[1].Status(); s.Term != before.Term || s.LastIndex != before.LastIndex {
			t.Fatalf("the survivor has changed from %+v to %+v", before, s)
		}
		w.disks[3] = disk
		w.start(3)
		w.nodes[1].add(t, 1, 6)
	})
}

// TestReplaceKeepsData: a directory is moved only once a quorum has agreed, and the certificate is the member's.
func TestReplaceKeepsData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		configs, secure := configsInMemory(3), withTLS(testcerts.New(t, testcerts.NewCA(t)))
		var revoked atomic.Bool
		secure.VerifyMember = func(id balsa.NodeID, _ *x509.Certificate) error {
			if id == 1 && revoked.Load() {
				return errors.New("revoked")
			}
			return nil
		}
		start := func(i int) member {
			machine := &adder{}
			configs[i].TLS = secure
			return member{started(balsa.Open(simulatedMinute(t), configs[i], machine))(t), machine}
		}
		expectKept := func(advice string) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
			defer cancel()
			err := balsa.Replace(ctx, configs[0])
			kept, _ := balsa.InspectDataDir(configs[0])
			if err == nil || !strings.Contains(err.Error(), advice) || kept.LastIndex == 0 {
				t.Fatalf("Replace returns %v, and leaves %+v", err, kept)
			}
		}
		first, second, _ := start(0), start(1), start(2)
		first.add(t, 5, 5)
		time.Sleep(2 * time.Second)
		first.Abort()
		second.Abort()
		expectKept("balsa recover plan")
		start(1)
		revoked.Store(true)
		expectKept("not replaced")
		revoked.Store(false)

		configs[0].FS.Create("data/discarding") // as after an interrupted Replace
		if _, err := balsa.Open(t.Context(), configs[0], &adder{}); !errors.Is(err, balsa.ErrDataDirLost) {
			t.Fatalf("without AutoReplace: %v", err)
		}
		configs[0].AutoReplace = true
		start(0).expectVoter(t, 5)
		if names, err := configs[0].FS.List("data/corrupt/replaced/wal"); len(names) == 0 {
			t.Errorf("the old WAL is gone: %v", err)
		}
	})
}

// TestRestoredTooLate: a member is restored again from the backup with which the others have already started.
func TestRestoredTooLate(t *testing.T) {
	withWipeable(t, 3, func(t *testing.T, w *wipeable) {
		w.bootstrap()
		var backup bytes.Buffer
		_, err := w.nodes[1].Backup(t.Context(), &backup, balsa.Linearizable)
		w.must(err)
		restore := func(ids ...balsa.NodeID) {
			w.wipe(ids...)
			for _, id := range ids {
				_, err := balsa.Restore(w.config(id), bytes.NewReader(backup.Bytes()))
				w.must(err)
			}
			w.start(ids...)
		}
		restore(1, 2, 3)
		w.nodes[3].add(t, 1, 6)
		time.Sleep(2 * time.Second)
		restore(3)
		if time.Sleep(10 * time.Second); !errors.Is(w.nodes[3].Err(), balsa.ErrDataDirLost) {
			t.Fatalf("the member has the error %v", w.nodes[3].Err())
		}
		w.nodes[3].Close()
		w.change = func(c *balsa.Config) { joining(c); c.Join = w.nodes[1].Status().Cluster }
		w.start(3)
		w.nodes[3].expectVoter(t, 6)
	})
}

// TestReplaceHost: a host returns to its groups, although one of them has lost its quorum and one is closed.
func TestReplaceHost(t *testing.T) {
	for _, how := range []string{"AutoReplace", "Replace", "ChangeHosts"} {
		t.Run(how, func(t *testing.T) {
			withWipeable(t, 3, func(t *testing.T, w *wipeable) { testReplaceHost(t, w, how) })
		})
	}
}

func testReplaceHost(t *testing.T, w *wipeable, how string) {
	w.change = func(c *balsa.Config) { c.AutoReplace = how == "AutoReplace" }
	open := func(id balsa.NodeID) *balsa.Host { return started(balsa.OpenHost(simulatedMinute(t), w.config(id)))(t) }
	f := &fleet{t: t, members: servers(1, 2, 3), hosts: []*balsa.Host{open(1), open(2), open(3)}}
	pair := balsa.GroupConfig{ID: 1, Members: servers(1, 2)}
	f.join(0, pair)
	stuck := f.join(1, pair)
	stuck.add(t, 5, 5)
	for id := balsa.GroupID(2); id <= 5; id++ {
		f.joinAll(id)[0].add(t, 5, 5)
	}
	closed := f.joinAll(6)
	closed[0].add(t, 5, 5)
	time.Sleep(5 * time.Second) // the groups quiesce
	w.must(errors.Join(f.hosts[0].Abort(), closed[1].Abort(), closed[2].Abort()))
	delete(w.disks, 1)
	switch how {
	case "Replace":
		w.must(balsa.Replace(simulatedMinute(t), w.config(1)))
	case "ChangeHosts":
		w.soloCluster.change(f.hosts[1].ChangeHosts, 2, 3)
		w.soloCluster.change(f.hosts[1].ChangeHosts, 1, 2, 3)
	}
	if f.hosts[0] = open(1); how != "ChangeHosts" {
		f.hosts[0].Abort()
		f.hosts[0] = open(1)
		if got := f.hosts[0].Groups(); !slices.Equal(got, []balsa.GroupID{1, 2, 3, 4, 5}) {
			t.Fatalf("the host has the groups %v", got)
		}
	}
	f.join(0, pair)
	f.join(1, balsa.GroupConfig{ID: 6})
	f.join(2, balsa.GroupConfig{ID: 6})
	for id := balsa.GroupID(2); id <= 6; id++ {
		f.join(0, balsa.GroupConfig{ID: id, Members: f.members}).expectVoter(t, 5)
	}
	f.joinAll(7)[0].add(t, 1, 1)
	time.Sleep(5 * time.Second)
	if s := stuck.Status(); s.Leader != 0 {
		t.Errorf("the empty host has voted as its old directory: %+v", s)
	}
}

// TestReplacedHostsDoNotBootstrap: two of five hosts are replaced, and were the majority of a group.
func TestReplacedHostsDoNotBootstrap(t *testing.T) {
	withWipeable(t, 5, func(t *testing.T, w *wipeable) {
		open := func(id balsa.NodeID) *balsa.Host {
			return started(balsa.OpenHost(simulatedMinute(t), w.config(id)))(t)
		}
		f := &fleet{t: t, members: servers(1, 2, 3), hosts: []*balsa.Host{open(1), open(2), open(3)}}
		open(4)
		open(5)
		f.joinAll(7)[0].add(t, 5, 5)
		time.Sleep(3 * time.Second)
		w.must(errors.Join(f.hosts[0].Abort(), f.hosts[1].Abort()))
		clear(w.disks)
		f.hosts = []*balsa.Host{open(1), open(2)}
		empty := f.joinAll(7)[0]
		time.Sleep(10 * time.Second)
		if s := empty.Status(); s.LastIndex != 0 {
			t.Errorf("the group was bootstrapped again: %+v", s)
		}
	})
}
