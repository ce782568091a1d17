package api_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// revertible is a cluster of three in a bubble, whose disks can be copied. At first member 0 leads, and the sum is 1.
type revertible struct {
	t       *testing.T
	configs []balsa.Config
	members [3]member
}

func withRevertible(t *testing.T, name string, test func(*testing.T, *revertible)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c := &revertible{t: t, configs: configsInMemory(3)}
			c.start(0, 1, 2)
			c.members[0].add(t, 1, 1)
			time.Sleep(time.Second)
			l := c.members[0].Status().Leader - 1
			c.members[0], c.members[l] = c.members[l], c.members[0]
			c.configs[0], c.configs[l] = c.configs[l], c.configs[0]
			test(t, c)
		})
	})
}

func (c *revertible) start(members ...int) {
	c.t.Helper()
	for _, i := range members {
		machine := &adder{}
		c.members[i] = member{started(balsa.Open(c.t.Context(), c.configs[i], machine))(c.t), machine}
	}
}

func (c *revertible) stop(members ...int) {
	for _, i := range members {
		c.members[i].Abort()
	}
}

func (c *revertible) disk(i int) *memfs.FS { return c.configs[i].FS.(*memfs.FS) }

func (c *revertible) cutPower(i int) {
	c.configs[i].FS = c.disk(i).Crash(memfs.CrashConfig{})
	c.stop(i)
}

// expectStopped checks that a member stops with want and not with other, and that it stays stopped.
func (c *revertible) expectStopped(i int, want, other error, text string) {
	c.t.Helper()
	time.Sleep(10 * time.Second)
	stopped := c.members[i].Err()
	c.cutPower(i)
	n, reopened := balsa.Open(c.t.Context(), c.configs[i], &adder{})
	if reopened == nil {
		n.Abort()
	}
	for _, err := range []error{stopped, reopened} {
		if !errors.Is(err, want) || errors.Is(err, other) {
			c.t.Fatalf("the member stops with %v, and reopens with %v; want %v", stopped, reopened, want)
		}
		expectError(c.t, err, text)
	}
}

func (c *revertible) expectReverted(i int) {
	c.t.Helper()
	c.expectStopped(i, balsa.ErrDataDirLost, balsa.ErrLostWrite, "went back in time")
}

// expectForced checks that a stopped member's directory can still be read, and can become a new cluster.
func (c *revertible) expectForced(i, sum int) {
	c.t.Helper()
	c.stop(0, 1, 2)
	orFatal(balsa.LoadDataDir(c.configs[i], &adder{}))(c.t)
	orFatal(balsa.ForceNewCluster(c.t.Context(), c.configs[i], true))(c.t)
	c.start(i)
	c.members[i].add(c.t, 0, sum)
}

func TestRevertedDirectory(t *testing.T) {
	withRevertible(t, "one batch after a hot copy", func(t *testing.T, c *revertible) {
		c.stop(2)
		old := c.disk(1).KillClone()
		c.members[0].add(t, 1, 2)
		c.stop(1)
		c.configs[1].FS = old
		c.start(1)
		c.expectReverted(1)
		c.expectForced(1, 1)
	})
	withRevertible(t, "a follower that has restarted", func(t *testing.T, c *revertible) {
		c.stop(1)
		old := c.disk(1).KillClone()
		c.start(1)
		c.members[1].add(t, 1, 2)
		time.Sleep(6 * time.Second)
		term := c.members[2].Status().Term
		c.cutPower(2)
		c.stop(0, 1)
		c.configs[1].FS = old
		for range 5 {
			c.start(1)
			c.stop(1)
		}
		c.start(1, 2)
		c.expectReverted(1)
		if got := c.members[2].Status().Term; got != term {
			t.Errorf("the term rose from %d to %d with the vote of a reverted member", term, got)
		}
	})
}

func TestNotReverted(t *testing.T) {
	withRevertible(t, "cold copies of all", func(t *testing.T, c *revertible) {
		c.stop(0, 1, 2)
		old := []*memfs.FS{c.disk(0).KillClone(), c.disk(1).KillClone(), c.disk(2).KillClone()}
		c.start(0, 1, 2)
		c.members[0].add(t, 1, 2)
		c.stop(0, 1, 2)
		for i := range old {
			c.configs[i].FS = old[i]
		}
		c.start(0, 1, 2)
		for _, m := range c.members {
			m.expect(t, 1)
		}
	})
	withRevertible(t, "a corrupt history", func(t *testing.T, c *revertible) {
		c.stop(1)
		if err := c.disk(1).Flip("data/history", 40, 1); err != nil {
			t.Fatal(err)
		}
		c.start(1)
		c.members[1].add(t, 1, 2)
	})
}

// TestLostWrite: members 0 and 1 commit a write. 1 is reverted, and forms a quorum with 2, which cannot know that.
func TestLostWrite(t *testing.T) {
	for name, stop := range map[string]func(*revertible){
		"closed":     func(c *revertible) { c.stop(0) },
		"power loss": func(c *revertible) { time.Sleep(6 * time.Second); c.cutPower(0) },
		"compacted": func(c *revertible) {
			c.stop(0)
			c.configs[0].SnapshotLogBytes, c.configs[0].LogTailBytes = 500, 1
			c.start(0)
			for range 60 {
				c.members[0].add(c.t, 0, 11)
			}
			time.Sleep(time.Second)
			c.stop(0)
		},
	} {
		withRevertible(t, name, func(t *testing.T, c *revertible) {
			c.stop(2)
			old := c.disk(1).KillClone()
			c.members[0].add(t, 10, 11)
			stop(c)
			c.stop(1)
			c.configs[1].FS = old
			for range 6 { // until its WAL is longer than member 0 last saw it, and its term higher
				c.stop(1, 2)
				c.start(1, 2)
				c.members[1].add(t, 0, 1)
			}
			c.stop(2) // as the leader it could stop member 0 before the handshake that exposes member 1
			c.start(0)
			c.expectReverted(1)
			c.start(2)
			c.expectStopped(0, balsa.ErrLostWrite, balsa.ErrDataDirLost, "Keep the data directory")
			c.expectForced(0, 11)
		})
	}
}

// TestLostWriteInRepeatedTerm: member 1 votes twice in one term, so both histories have the same indexes and terms.
func TestLostWriteInRepeatedTerm(t *testing.T) {
	for _, name := range []string{"before the handshake", "after it", "power loss", "previous term", "snapshot"} {
		withRevertible(t, name, func(t *testing.T, c *revertible) {
			c.configs[1].HeartbeatInterval, c.configs[1].ElectionTimeout = 20*time.Second, 200*time.Second
			c.stop(2)
			old := c.disk(1).KillClone()
			if name == "previous term" || name == "snapshot" {
				c.members[0].add(t, 10, 11)
			}
			if name != "snapshot" {
				c.elect(0)
			}
			if c.members[0].machine.value() == 1 {
				c.members[0].add(t, 10, 11)
			}
			if name == "power loss" {
				c.cutPower(0)
			}
			c.stop(0, 1)
			c.configs[1].FS = old
			if name == "snapshot" {
				c.configs[2].SnapshotLogBytes, c.configs[2].LogTailBytes = 500, 1
			}
			c.elect(2)
			if name != "after it" {
				for range 60 {
					c.members[2].add(t, 0, 1)
				}
				c.elect(2) // or it would send these entries to member 0
			}
			c.start(0)
			time.Sleep(time.Second)
			c.members[2].Propose(shortCtx(t), 20)
			c.expectStopped(0, balsa.ErrLostWrite, balsa.ErrDataDirLost, "Keep the data directory")
		})
	}
}

// elect restarts members i and 1, so that i leads the next term. Member 1 must have long timeouts.
func (c *revertible) elect(i int) {
	c.stop(i, 1)
	c.start(1)
	c.start(i)
	orFatal(c.members[i].Read(shortCtx(c.t), balsa.Linearizable))(c.t)
}
