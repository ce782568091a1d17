package sim

import (
	"errors"
	"flag"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node/handshake"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/whole"
	"github.com/balsa-raft/balsa/raft"
)

var handshakeSeeds = flag.Uint64("handshake-seeds", 6, "the number of seeds of TestHandshakesInOneCluster")

// guarded is a simulated process with the library's check of handshakes. It records a stop instead of stopping, so the
// run stays the same.
type guarded struct {
	peerquery.Responder
	m       *cluster.Member
	guard   *handshake.Guard
	wasLost bool
	stops   bool
	vetted  [2]uint64 // its configuration's index and its leader, when it last met its peers
}

func newGuarded(m *cluster.Member) *guarded {
	g := &guarded{m: m}
	g.guard = handshake.NewGuard(g, lineage.Record{Previous: m.Host.PreviousIDs(), Membership: g.State().Membership})
	return g
}

func (g *guarded) State() handshake.State {
	s := handshake.StateOf(g.m.Host, g.m.Group)
	g.wasLost = g.wasLost || s.IsReplacing
	s.WasLost, s.Membership.Members = g.wasLost, withAddresses(s.Membership.Members)
	return s
}

func (g *guarded) HasOtherKey(transport.Meeting, raft.Index) bool { return false }

func (g *guarded) IsRejectedBy(raft.NodeID) bool       { return true }
func (g *guarded) BootstrappedTwice(raft.NodeID, bool) { g.stops = true }
func (g *guarded) Supersede(raft.NodeID)               { g.stops = true }

func (g *guarded) Lost(raft.NodeID) { g.stops = g.stops || !g.State().IsReplacing }

func (g *guarded) Describe() lineage.Description { return g.State().Description() }

// withAddresses gives each member its ID as its address.
func withAddresses(members []raft.Member) []raft.Member {
	members = slices.Clone(members)
	for i, m := range members {
		members[i].Address = m.ID.Hex()
	}
	return members
}

func (g *guarded) Replace(q peerquery.Replace) peerquery.Replacement {
	if s := g.State(); !s.HasLeader || g.Describe().FindID(s.Member).Incarnation != s.Incarnation {
		return peerquery.Replacement{}
	}
	return peerquery.Replacement{State: peerquery.Pending, Incarnation: g.Describe().FindID(q.Member).Incarnation}
}

func (g *guarded) dial(peer *guarded) error { return g.vet(peer, false) }

func (g *guarded) vet(peer *guarded, isCalled bool) error {
	ask := func(form string) (wire.HelloReply, error) {
		a, _ := peerquery.Serve(peer, form)
		return a, nil
	}
	return g.guard.Vet(transport.Meeting{Peer: peer.m.ID, Called: isCalled, Ask: ask})
}

// isListed reports whether the leader's configuration has this member with its directory.
func (g *guarded) isListed() bool {
	leader := g.m.W.Leader()
	if leader == nil {
		return false
	}
	listed, _ := leader.Group.Configuration().Member(g.m.ID)
	return listed.Incarnation == g.m.Identity.Incarnation
}

// TestHandshakesInOneCluster: however members lag, lose their disks, leave and return, the check for a second bootstrap
// stops no directory that the cluster lists.
func TestHandshakesInOneCluster(t *testing.T) {
	long.Sweep(t)
	t.Parallel()
	meetings := 0
	for seed := uint64(1); seed <= *handshakeSeeds; seed++ {
		w, running := whole.New(Options{Seed: seed}, plan.Attempt{}, nil), map[*cluster.Member]*guarded{}
		meet := func(g, peer *guarded) {
			g.stops = false
			err := errors.Join(g.dial(peer), g.vet(peer, true))
			if meetings++; g.stops && g.isListed() {
				w.Fail("Liveness", "n%d would stop at a handshake with n%d: %v\n%+v\n%+v", g.m.ID, peer.m.ID, err,
					g.State(), peer.State())
			}
		}
		h := &w.Hooks
		h.Started = append(slices.Clone(h.Started), func(m *cluster.Member) { running[m] = newGuarded(m) })
		h.Dies = append(slices.Clone(h.Dies), func(m *cluster.Member, _ cluster.Death) { delete(running, m) })
		h.Observes = append(slices.Clone(h.Observes), func(m *cluster.Member, s raft.Status) {
			g, now := running[m], [2]uint64{uint64(s.Configuration.Index), uint64(s.Leader)}
			if g == nil || g.vetted == now {
				return
			}
			g.vetted = now
			for _, o := range w.Members {
				if peer := running[o]; peer != nil && o != m && !w.Network.Link(m.ID, o.ID).Cut {
					meet(g, peer)
					meet(peer, g)
				}
			}
		})
		if _, _, err := whole.Play(w); err != nil {
			t.Error(err)
		}
	}
	if meetings == 0 {
		t.Error("no members have met")
	}
}

// TestHandshakesOfTwoClusters: two runs are two bootstraps with one cluster ID. Their members reject each other.
func TestHandshakesOfTwoClusters(t *testing.T) {
	t.Parallel()
	first, second := idleCluster(t, 1), idleCluster(t, 2)
	first.Member(2).Die(cluster.Death{})
	first.Member(2).Restart() // now it has no leader
	survivor, founder := newGuarded(first.Member(2)), newGuarded(second.Member(1))
	if err := survivor.dial(founder); !errors.Is(err, host.ErrDuplicateBootstrap) || survivor.stops {
		t.Errorf("the handshake returns %v, and stops the member: %v", err, survivor.stops)
	}
	if r := lineage.Compare(survivor.State().Record, founder.State().Record); !r.Proves(lineage.OtherBootstrap) {
		t.Errorf("a recovery finds %v", r)
	}
}
