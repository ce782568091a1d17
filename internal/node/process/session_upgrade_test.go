package process_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/protocol/stamp"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// upgradingCluster is three members, the last of which may be down or on 0.8.0.
type upgradingCluster struct {
	t       *testing.T
	network *memnet.Network
	configs [3]balsa.Config
	nodes   [3]*balsa.Node[int, int]
}

func withUpgradingCluster(t *testing.T, test func(*testing.T, *upgradingCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &upgradingCluster{t: t, network: memnet.New()}
		for i, m := range members {
			c.configs[i] = configOf(c.network, m)
			c.start(i)
		}
		time.Sleep(10 * time.Second)
		test(t, c)
	})
}

func (c *upgradingCluster) start(indexes ...int) {
	c.t.Helper()
	for _, i := range indexes {
		n, err := balsa.Open(c.t.Context(), c.configs[i], noState{})
		if err != nil {
			c.t.Fatal(err)
		}
		c.t.Cleanup(func() { n.Abort() })
		c.nodes[i] = n
	}
}

func (c *upgradingCluster) stop(indexes ...int) {
	for _, i := range indexes {
		c.nodes[i].Abort()
	}
}

// upgradeTwo leaves the directories as after a run of 0.8.0, and starts the first two members.
func (c *upgradingCluster) upgradeTwo() {
	c.stop(0, 1, 2)
	for _, config := range c.configs {
		if _, err := datadir.NextEpoch(config.FS, config.Dir, 1); err != nil {
			c.t.Fatal(err)
		}
	}
	c.start(0, 1)
}

// startOldThird starts a fake that connects as the third member, and responds to queries as 0.8.0 does.
func (c *upgradingCluster) startOldThird() *transport.Transport {
	old, err := transport.Listen(transport.Config{
		ID: 3, ClusterID: c.configs[0].Cluster(), Incarnation: c.nodes[0].Status().Members[2].Incarnation,
		Listen: "c:1", Network: c.network.Host("c"), Logger: slog.New(slog.DiscardHandler),
		Serve: func(form string) (wire.HelloReply, bool) {
			a := wire.HelloReply{Verdict: wire.QueryResult, ClusterID: c.configs[0].Cluster(), At: 7}
			if form == "+release" || form == "" {
				a.Member = 3
			}
			return a, true
		},
	}, ignorePackets{})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { old.Close() })
	return old
}

type ignorePackets struct{}

func (ignorePackets) Receive(raft.NodeID, []wire.Packet)         {}
func (ignorePackets) Stamps() stamp.Tracker                      { return nil }
func (ignorePackets) Unreachable(raft.NodeID)                    {}
func (ignorePackets) Rejected(raft.NodeID, wire.Verdict, string) {}

// expectIDs registers a session on each of the first two members.
func (c *upgradingCluster) expectIDs(when string, areRandom bool) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	for i, n := range c.nodes[:2] {
		id, err := n.RegisterSession(ctx)
		if err == nil {
			_, err = n.ProposeOnce(ctx, balsa.RequestID{Session: id, Serial: 1}, 1)
		}
		if err != nil || (id >= 1<<52) != areRandom {
			c.t.Fatalf("%s: member %d has registered session %d: %v", when, i+1, id, err)
		}
	}
}

func TestSessionIDsDuringAnUpgrade(t *testing.T) {
	withUpgradingCluster(t, func(t *testing.T, c *upgradingCluster) {
		c.upgradeTwo()
		c.expectIDs("while the old member is down", false)
		old := c.startOldThird()
		time.Sleep(time.Minute)
		c.expectIDs("while the old member runs", false)
		old.Close()
		c.start(2)
		time.Sleep(2 * time.Second)
		c.stop(2, 1, 0)
		c.start(0, 1)
		c.expectIDs("after the last member has run the new release", true)
	})
}

func TestSessionIDsAfterTheLastOldMemberIsRemoved(t *testing.T) {
	withUpgradingCluster(t, func(t *testing.T, c *upgradingCluster) {
		c.upgradeTwo()
		c.expectIDs("before the removal", false)
		if err := c.nodes[0].RemoveMember(t.Context(), 3); err != nil {
			t.Fatal(err)
		}
		c.expectIDs("after the removal", true)
	})
}

// TestSessionIDsAfterTheLastMemberIsRolledBack: no session was registered in between, so the log allows that.
func TestSessionIDsAfterTheLastMemberIsRolledBack(t *testing.T) {
	withUpgradingCluster(t, func(t *testing.T, c *upgradingCluster) {
		c.stop(2)
		old := c.startOldThird()
		time.Sleep(3 * time.Second)
		c.expectIDs("while it runs", false)
		old.Close()
		c.stop(0, 1)
		c.start(0, 1)
		c.expectIDs("while it is down", false)
	})
}

// TestRegistrationWithAnUnreachableOldMember: a client whose deadline is shorter than the check must get a session.
func TestRegistrationWithAnUnreachableOldMember(t *testing.T) {
	withUpgradingCluster(t, func(t *testing.T, c *upgradingCluster) {
		c.network.BothWays("a", "c", memnet.Link{Down: true})
		c.upgradeTwo()
		time.Sleep(10 * time.Second)
		failures := 0
		for range 100 {
			ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
			if _, err := c.nodes[0].RegisterSession(ctx); balsa.Retryable(err) {
				failures++
			} else if err != nil {
				t.Fatal(err)
			}
			cancel()
		}
		if failures == 0 || failures > 8 {
			t.Errorf("%d registrations have timed out, want those during two checks at most, and some", failures)
		}
	})
}

// TestSessionSupportIsRecordedWithoutARegistration: another member may be down by the time of the first one.
func TestSessionSupportIsRecordedWithoutARegistration(t *testing.T) {
	withUpgradingCluster(t, func(t *testing.T, c *upgradingCluster) {
		c.upgradeTwo()
		time.Sleep(time.Minute)
		if err := c.nodes[0].RemoveMember(t.Context(), 3); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if dir, err := datadir.Inspect(c.configs[0].FS, c.configs[0].Dir); !dir.Facts.ThisStart.RandomSessionIDs {
			t.Errorf("the directory does not allow random session IDs: %v", err)
		} else if !dir.LastStart.IsThisRelease() {
			t.Error("the record has voided that of the release")
		}
	})
}

// TestNoSessionSupportWithoutALeader: only a current configuration shows that a member has never started.
func TestNoSessionSupportWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := configOf(memnet.New(), members[0])
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := open(t, config).RegisterSession(ctx)
		if !errors.Is(err, balsa.ErrNotCommitted) || !errors.Is(err, balsa.ErrNoLeader) || !balsa.Retryable(err) {
			t.Errorf("a registration: %v", err)
		}
		if facts, err := datadir.ReadFacts(config.FS, config.Dir); err != nil || facts.ThisStart.RandomSessionIDs {
			t.Errorf("the directory allows random session IDs: %v", err)
		}
	})
}
