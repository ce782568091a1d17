package api_test

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/balsatest"
)

// digestedSum adds up its commands. Its digest covers only the change, so a single entry reveals a fault.
type digestedSum struct {
	total   uint64
	fault   atomic.Uint64 // is added to the next command
	release atomic.Uint32
}

func (s *digestedSum) Apply(batch iter.Seq[balsa.Entry[uint64, uint64]]) error {
	for e := range batch {
		added := e.Command + s.fault.Swap(0)
		s.total += added
		e.SetDigest(balsa.Digest{Version: 1 + s.release.Load(), Sum: added << s.release.Load()})
	}
	return nil
}

func (s *digestedSum) Snapshot() (func(io.Writer) error, error) {
	total := s.total
	return func(w io.Writer) error { _, err := fmt.Fprint(w, total); return err }, nil
}

func (s *digestedSum) Restore(r io.Reader) error { _, err := fmt.Fscan(r, &s.total); return err }

func TestDivergence(t *testing.T) {
	type cluster = *balsatest.Cluster[*digestedSum, uint64, uint64]
	run := func(name string, members int, f func(*testing.T, cluster)) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := balsatest.NewCluster(t, members, func() *digestedSum { return &digestedSum{} },
					func(c *balsa.Config) { c.LogTailBytes = 1 })
				c.Leader().Propose(1)
				c.CatchUp()
				f(t, c)
			})
		})
	}
	// expect waits a minute, and checks that only member odd has stopped, and how many others report a divergence.
	expect := func(t *testing.T, c cluster, odd balsa.NodeID, unresolved int) {
		t.Helper()
		time.Sleep(time.Minute)
		got := 0
		for _, m := range c.Members() {
			if err := m.Node().Err(); errors.Is(err, balsa.ErrDiverged) != (m.ID == odd) {
				t.Errorf("member %d: %v", m.ID, err)
			} else if err == nil && m.Node().Status().Divergence != "" {
				got++
			}
		}
		if got != unresolved {
			t.Errorf("%d members report a divergence, want %d", got, unresolved)
		}
	}
	run("leader of an idle cluster", 3, func(t *testing.T, c cluster) {
		odd, other := c.Leader(), c.Follower()
		odd.Machine().fault.Store(1)
		odd.Propose(1)
		expect(t, c, odd.ID, 0)
		other.Propose(1)
	})
	run("partitioned after the entry", 3, func(t *testing.T, c cluster) {
		odd := c.Follower()
		odd.Machine().fault.Store(1)
		odd.Propose(1)
		odd.CutOff()
		time.Sleep(time.Minute)
		odd.Heal()
		expect(t, c, odd.ID, 0)
	})
	run("after a snapshot", 3, func(t *testing.T, c cluster) {
		leader, odd := c.Leader(), c.Follower()
		odd.CutOff()
		time.Sleep(10 * time.Second)
		for range 200 {
			leader.Propose(1)
		}
		if _, err := leader.Node().Compact(t.Context()); err != nil {
			t.Fatal(err)
		}
		odd.Heal()
		c.CatchUp()
		leader.Propose(1)
		if expect(t, c, 0, 0); odd.Node().Status().SnapshotBytes == 0 {
			t.Fatal("no snapshot was installed")
		}
		odd.Machine().fault.Store(1)
		leader.Propose(1)
		expect(t, c, odd.ID, 0)
	})
	run("the third member decides late", 3, func(t *testing.T, c cluster) {
		odd, third := c.Leader(), c.Follower()
		third.CutOff()
		odd.Machine().fault.Store(1)
		for range 300 {
			odd.Propose(1)
		}
		expect(t, c, 0, 2)
		third.Heal()
		expect(t, c, odd.ID, 0)
	})
	for _, members := range []int{2, 3} {
		run(fmt.Sprint(members, " different members"), members, func(t *testing.T, c cluster) {
			for _, m := range c.Members() {
				m.Machine().fault.Store(uint64(m.ID))
			}
			c.Leader().Propose(1)
			expect(t, c, 0, members)
		})
	}
	run("another digest version", 3, func(t *testing.T, c cluster) {
		c.Follower().Machine().release.Store(1)
		c.Leader().Propose(1)
		expect(t, c, 0, 0)
	})
}
