package process_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/oldpeer"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// TestOnlyAPeerIsTooOld: the settings may have the address of a removed member, or of another cluster's.
func TestOnlyAPeerIsTooOld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		c := configOf(network, members[0])
		for _, m := range members[1:] {
			defer open(t, configOf(network, m)).Close()
		}
		one := open(t, c)
		time.Sleep(5 * time.Second)
		one.Close()
		stored, err := datadir.Inspect(c.FS, c.Dir)
		if err != nil {
			t.Fatal(err)
		}
		network.BothWays("a", "old", memnet.Link{Delay: time.Millisecond}) // so it responds last
		own := balsa.Config{Members: members}.Cluster()
		for name, test := range map[string]struct {
			dir            datadir.State
			given, cluster uint64
			id             raft.NodeID
			want           bool
		}{
			"a listed member":                  {dir: stored, cluster: own, id: 3, want: true},
			"a removed member":                 {dir: stored, cluster: own, id: 4},
			"a member of another cluster":      {dir: stored, cluster: 9, id: 3},
			"the directory names the cluster":  {dir: stored, given: 9, cluster: 9, id: 3},
			"any member of the given cluster":  {given: own, cluster: own, id: 4, want: true},
			"none of another one":              {given: own, cluster: 9, id: 3},
			"any, if the cluster is not known": {cluster: 9, id: 4, want: true},
		} {
			old := oldpeer.Start(t, transport.Config{
				ID: test.id, ClusterID: test.cluster, Listen: "old:1", Network: network.Host("old"),
			})
			config := node.Config{FS: c.FS, Network: c.Network}
			err := node.CheckPeers(t.Context(), config, test.dir, test.given, []string{"old:1", "down:1"})
			if (err != nil) != test.want {
				t.Errorf("%s: got %v", name, err)
			}
			old.Close()
		}
	})
}

// TestOldPeerStopsNoRestart: that holds also for a member that has no log yet.
func TestOldPeerStopsNoRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		c := configOf(network, members[0])
		open(t, c).Close()
		startOld(t, network)
		n := open(t, c)
		if time.Sleep(3 * time.Second); n.Err() != nil {
			t.Error(n.Err())
		}
	})
}
