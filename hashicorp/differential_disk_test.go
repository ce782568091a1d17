package hashicorp_test

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// disk is a file system in memory. While it is full every write fails, as on a copy-on-write file system.
type disk struct {
	vfs.FS
	full atomic.Bool
}

func (d *disk) Create(name string) (vfs.File, error) { return d.wrap(d.FS.Create(name)) }
func (d *disk) Open(name string) (vfs.File, error)   { return d.wrap(d.FS.Open(name)) }

func (d *disk) wrap(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return fileOnDisk{f, d}, nil
}

type fileOnDisk struct {
	vfs.File
	disk *disk
}

func (f fileOnDisk) WriteAt(b []byte, offset int64) (int, error) {
	if f.disk.full.Load() {
		return 0, syscall.ENOSPC
	}
	return f.File.WriteAt(b, offset)
}

type logsOnDisk struct {
	raft.LogStore
	disk *disk
}

func (s logsOnDisk) StoreLogs(logs []*raft.Log) error {
	if s.disk.full.Load() {
		return syscall.ENOSPC
	}
	return s.LogStore.StoreLogs(logs)
}

type snapshotsOnDisk struct {
	raft.SnapshotStore
	disk *disk
}

func (s snapshotsOnDisk) Create(
	v raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	if s.disk.full.Load() {
		return nil, syscall.ENOSPC
	}
	return s.SnapshotStore.Create(v, index, term, c, at, t)
}

func (c *cluster) serverOnDisk() *server {
	c.onDisk = true
	s := c.server()
	s.disk.FS, s.conf.ShutdownOnRemove = memfs.New(), false
	if c.shortLogs {
		s.conf.TrailingLogs = 1
	}
	s.options.Tune = func(c *balsa.Config) { c.FS, c.LogTailBytes = &s.disk, 1 }
	return s
}

// bootstrapOnDisks starts n servers that have the item "a", and returns the leader.
func (c *cluster) bootstrapOnDisks(n int) *server {
	for range n {
		c.serverOnDisk().start()
	}
	is(c.t, c.servers[0].BootstrapCluster(c.configuration()).Error(), nil)
	c.in(raft.Leader).put("a")
	time.Sleep(2 * electionTimeout)
	return c.in(raft.Leader)
}

// freeSpace ends a period with a full disk, and records the commands and restores that the FSM has got.
func (s *server) freeSpace() {
	applied := s.AppliedIndex()
	time.Sleep(settleTime)
	s.see("the server has shut down", s.State() == raft.Shutdown)
	s.see("AppliedIndex goes back", s.AppliedIndex() < applied)
	s.disk.full.Store(false)
	time.Sleep(3 * settleTime) // hashicorp/raft's backoff
	s.in(raft.Leader).put("after")
	eventually(s.t, func() bool { return s.count("after") > 0 })
	s.see("calls of the FSM", slices.DeleteFunc(s.fsm.takeCalls(), func(call string) bool {
		return strings.HasPrefix(call, "StoreConfiguration")
	}))
	s.see("Snapshot", s.Snapshot().Error())
}

var diskScenarios = map[string]func(*testing.T, *cluster){
	"full disk on a follower": func(t *testing.T, c *cluster) {
		leader, s := c.bootstrapOnDisks(3), c.in(raft.Follower)
		is(t, s.Snapshot().Error(), nil)
		leader.put("b")
		s.has("a", "b")
		s.disk.full.Store(true)
		leader.put("c")
		time.Sleep(electionTimeout / 2)
		c.see("Apply", s.Apply(nil, 0).Error())
		s.freeSpace()
	},
	"full disk on the leader": func(t *testing.T, c *cluster) {
		s := c.bootstrapOnDisks(3)
		s.disk.full.Store(true)
		c.see("Barrier fails", s.Barrier(0).Error() != nil)
		eventually(t, func() bool { return c.in(raft.Leader) != s })
		c.in(raft.Leader).put("b")
		s.freeSpace()
	},
	"full disk on a single server": func(t *testing.T, c *cluster) {
		c.batching = true
		s := c.bootstrapOnDisks(1)
		time.Sleep(settleTime)
		s.disk.full.Store(true)
		c.see("Snapshot", s.Snapshot().Error())
		c.see("`Apply` on a single server whose disk is full", s.Apply([]byte("lost"), 0).Error())
		s.freeSpace()
	},
	"full disk on a new server": func(t *testing.T, c *cluster) {
		leader, s := c.bootstrapOnDisks(2), c.serverOnDisk()
		s.disk.full.Store(true)
		s.start()
		c.see("AddNonvoter", leader.AddNonvoter(s.ID, s.Address, 0, 0).Error())
		s.freeSpace()
	},
	"full disk at a restart": func(t *testing.T, c *cluster) {
		leader, s := c.bootstrapOnDisks(3), c.in(raft.Follower)
		is(t, s.Snapshot().Error(), nil)
		s.disk.full.Store(true)
		leader.put("b")
		time.Sleep(electionTimeout / 2)
		s.stop()
		s.start().has("a")
		c.see("the status", fmt.Sprint(s.Stats()["state"], s.members()))
		c.see("BootstrapCluster", s.BootstrapCluster(c.configuration()).Error())
		c.see("Apply", s.Apply(nil, 0).Error())
		c.see("Snapshot fails", s.Snapshot().Error() != nil)
		s.stop()
		s.start().freeSpace()
	},
}

// TestSnapshotTransferAfterAFullDisk is not differential, because hashicorp/raft sometimes livelocks in it.
func TestSnapshotTransferAfterAFullDisk(t *testing.T) {
	onBalsa(t, func(t *testing.T, c *cluster) {
		c.shortLogs = true
		leader, s := c.bootstrapOnDisks(3), c.in(raft.Follower)
		s.disk.full.Store(true)
		for range 3 {
			leader.put("b")
		}
		time.Sleep(settleTime)
		is(t, leader.Snapshot().Error(), nil)
		s.disk.full.Store(false)
		s.has("a", "b", "b", "b")
		is(t, slices.Contains(s.fsm.takeCalls(), "Restore"), true)
	})
}

func TestBootstrapOnAFullDisk(t *testing.T) {
	onBalsa(t, func(t *testing.T, c *cluster) {
		s := c.serverOnDisk().start()
		s.disk.full.Store(true)
		is(t, errors.Is(s.BootstrapCluster(c.configuration()).Error(), syscall.ENOSPC), true)
		s.disk.full.Store(false)
		s.bootstrapAlone().put("a")
	})
}

// TestDisksFillUnderLoad: whenever a disk fills, each FSM gets each acknowledged command exactly once.
func TestDisksFillUnderLoad(t *testing.T) {
	onBalsa(t, func(t *testing.T, c *cluster) {
		c.batching, c.shortLogs = true, true
		c.hook = func(api, string) { time.Sleep(20 * time.Millisecond) }
		c.bootstrapOnDisks(3)
		random := rand.New(rand.NewPCG(1, 0))
		var futures []raft.Future
		for range 100 {
			for i := range 15 {
				futures = append(futures, c.servers[i%3].Apply(fmt.Append(nil, len(futures)), 0))
			}
			time.Sleep(time.Duration(random.Int64N(int64(electionTimeout / 2))))
			c.servers[random.IntN(3)].disk.full.Store(random.IntN(8) == 0)
			c.servers[random.IntN(3)].Snapshot()
		}
		for _, s := range c.servers {
			s.disk.full.Store(false)
		}
		time.Sleep(settleTime)
		leader := c.in(raft.Leader)
		leader.put("last")
		for i, f := range futures {
			allowed := map[error][]int{nil: {1}, raft.ErrNotLeader: {0}, raft.ErrLeadershipLost: {0, 1}}
			if n := leader.count(fmt.Sprint(i)); !slices.Contains(allowed[f.Error()], n) {
				t.Errorf("command %d was applied %d times, with the error %v", i, n, f.Error())
			}
		}
		items, _ := leader.fsm.read()
		for _, s := range c.servers {
			s.has(items...)
		}
		c.restartAll()
		for _, s := range c.servers {
			s.has(items...)
		}
	})
}

// fullOnce is an FSM whose first Restore runs out of space.
type fullOnce struct {
	*list
	failed bool
}

func (f *fullOnce) Restore(r io.ReadCloser) error {
	if f.failed {
		return f.list.Restore(r)
	}
	f.failed = true
	f.list.Restore(io.NopCloser(strings.NewReader(`["partial"]`)))
	return syscall.ENOSPC
}

func TestFSMRestoreOnAFullDisk(t *testing.T) {
	for _, fromSnapshot := range []bool{false, true} {
		onBalsa(t, func(t *testing.T, c *cluster) {
			c.shortLogs = true
			leader, s := c.bootstrapOnDisks(1), c.serverOnDisk()
			is(t, leader.restore(`["old"]`), nil)
			if fromSnapshot {
				is(t, leader.Snapshot().Error(), nil)
			}
			s.wrap = func(l *list) raft.FSM { return &fullOnce{list: l} }
			leader.add(s.start())
			leader.put("b")
			s.has("old", "b")
		})
	}
}
