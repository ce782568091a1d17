package api_test

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
)

// TestForceNewClusterOnHostWithNetwork: the guard reaches the other hosts over Config.Network.
func TestForceNewClusterOnHostWithNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, configs := simulatedMinute(t), configsInMemory(3)
		var hosts []*balsa.Host
		var first member
		for _, c := range configs {
			h, machine := started(balsa.OpenHost(ctx, c))(t), &adder{}
			n := started(balsa.StartGroup(ctx, h, balsa.GroupConfig{ID: 7, Members: c.Members}, machine))(t)
			if hosts = append(hosts, h); len(hosts) == 1 {
				first = member{n, machine}
			}
		}
		first.add(t, 5, 5)
		time.Sleep(5 * time.Second) // until every host has entries of the list of hosts
		hosts[0].Abort()
		hosts[1].Abort()
		_, err := balsa.ForceNewCluster(ctx, configs[0], true)
		expectError(t, err, "are a quorum")

		hosts[2].Abort()
		orFatal(balsa.ForceNewCluster(ctx, configs[0], true))(t)
		h, machine := started(balsa.OpenHost(ctx, configs[0]))(t), &adder{}
		member{started(balsa.StartGroup(ctx, h, balsa.GroupConfig{ID: 7}, machine))(t), machine}.add(t, 1, 6)
	})
}

// unsendableSum cannot be sent to a new member.
type unsendableSum struct{ volatileSum }

func (*unsendableSum) Snapshot() (func(io.Writer) error, error) { return nil, errors.New("disk full") }

// TestForceNewClusterSkipsGroupWithoutEntries: a host that has heard from a group's leader, and still waits for the
// snapshot, must not serve an empty state for that group.
func TestForceNewClusterSkipsGroupWithoutEntries(t *testing.T) {
	withFleet(t, 2, func(t *testing.T, f *bubbleFleet) {
		f.change = func(c *balsa.Config) { c.SnapshotLogBytes, c.LogTailBytes = 500, 1 }
		f.startHosts(0, 1)
		config := balsa.GroupConfig{ID: 7, Members: f.members[:1]}
		leader := started(balsa.StartGroup(t.Context(), f.hosts[0], config, &unsendableSum{}))(t)
		f.g.addOnes(leader, 50)
		learner := f.join(1, balsa.GroupConfig{ID: 7, Join: config.Cluster()})
		f.g.must(leader.ChangeMembers(shortCtx(t), balsa.Change{Members: f.members, Begin: true}))
		time.Sleep(5 * time.Second)
		if s := learner.Status(); s.Term == 0 || s.LastIndex > 0 {
			t.Fatalf("the learner is in term %d and has %d entries, want a term and no entries", s.Term, s.LastIndex)
		}
		f.cutPower(0, 1)

		orFatal(balsa.ForceNewCluster(t.Context(), f.config(1), true))(t)
		f.startHosts(1)
		if _, err := f.join(1, balsa.GroupConfig{ID: 7}).Read(shortCtx(t), balsa.Linearizable); err == nil {
			t.Error("the group serves reads from an empty state")
		}
	})
}
