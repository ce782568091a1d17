package process

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/oldpeer"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// withRecovered runs a test with member 1 of a recovered cluster. Member 2, at b:1, is a voter, and member 3, at c:1, a
// learner.
func withRecovered(t *testing.T, name string, test func(*testing.T, *Process, *memnet.Network)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			network, logger := memnet.New(), slog.New(slog.DiscardHandler)
			h, err := host.Open(host.Config{
				FS: memfs.New(), Dir: "d", ID: 1, ClusterID: recovered, Rand: rand.New(rand.NewPCG(1, 1)),
				Tick: time.Second, Logger: logger,
			})
			if err != nil {
				t.Fatal(err)
			}
			defer h.Close()
			members := raft.NewConfiguration(1, 2, 3)
			members.Members[1].Address, members.Members[2].Address = "b:1", "c:1"
			members.Members[2].Suffrage, members.Members[2].Target = raft.Learner, raft.Learner
			p := &Process{Host: h, Ctx: t.Context()}
			p.config.Config = transport.Config{
				ID: 1, ClusterID: recovered, Listen: "a:1", Network: network.Host("a"), Logger: logger,
			}
			config := raft.Config{Configuration: members, HeartbeatTicks: 1, ElectionTicks: 10}
			if p.Members, err = h.Join(SoleGroup, config, unusedMachine{}); err != nil {
				t.Fatal(err)
			}
			if p.Transport, err = transport.Listen(p.config.Config, h); err != nil {
				t.Fatal(err)
			}
			defer p.Transport.Close()
			test(t, p, network)
		})
	})
}

var recovered, rival = lineage.RecoveredID(7, 1), lineage.RecoveredID(7, 2)

// TestYieldingNeedsProof: a member that yields stops permanently.
func TestYieldingNeedsProof(t *testing.T) {
	listed := map[raft.NodeID]uint64{1: 0}
	for name, test := range map[string]struct {
		met    uint64
		host   string
		peer   FakePeer
		yields bool
	}{
		"a rival without this member": {rival, "c", FakePeer{Cluster: rival, ID: 3, Index: 5}, true},
		"a rival with this member": {
			rival, "c", FakePeer{Cluster: rival, ID: 3, Index: 5, Incarnations: listed}, false,
		},
		"a rival without a log": {rival, "c", FakePeer{Cluster: rival, ID: 3}, false},
		"a rival that fails": {
			rival, "c", FakePeer{Cluster: rival, ID: 3, Index: 5, Edit: Drops("#1")}, false,
		},
		"a rival at a voter's":     {rival, "b", FakePeer{Cluster: rival, ID: 2, Index: 5}, false},
		"another cluster responds": {rival, "c", FakePeer{Cluster: 9, ID: 3, Index: 5}, false},
		"an unrelated cluster":     {9, "c", FakePeer{Cluster: 9, ID: 3, Index: 5}, false},
		"a successor":              {lineage.RecoveredID(recovered, 1), "elsewhere", FakePeer{}, true},
	} {
		withRecovered(t, name, func(t *testing.T, p *Process, network *memnet.Network) {
			test.peer.Listen(t, network, test.host)
			if p.meetCluster(test.met); (p.Host.Err() != nil) != test.yields {
				t.Errorf("got %v", p.Host.Err())
			}
		})
	}
}

// TestReleaseIsThatOfThePeer: the query has its own connection, at which another server may respond.
func TestReleaseIsThatOfThePeer(t *testing.T) {
	for name, test := range map[string]struct {
		cluster uint64
		id      raft.NodeID
	}{"the peer": {recovered, 2}, "another member": {recovered, 3}, "another cluster": {9, 2}} {
		isPeer := name == "the peer"
		withRecovered(t, name, func(t *testing.T, p *Process, network *memnet.Network) {
			if p.checkRelease(t.Context(), recovered, 2, "b:1") == nil {
				t.Error("a peer that is down is recent enough")
			}
			recent := FakePeer{Cluster: test.cluster, ID: test.id}.Listen(t, network, "b")
			if err := p.checkRelease(t.Context(), recovered, 2, "b:1"); (err == nil) != isPeer {
				t.Errorf("a recent server: got %v", err)
			}
			recent.Close()
			oldpeer.Start(t, transport.Config{
				ID: test.id, ClusterID: test.cluster, Listen: "b:1", Network: network.Host("b"),
			})
			err := p.checkRelease(t.Context(), recovered, 2, "b:1")
			if err == nil || errors.Is(err, peerquery.ErrTooOld) != isPeer {
				t.Errorf("an old server: got %v", err)
			}
		})
	}
}
