package process

import (
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node/handshake"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// TestWhenTheGuardVetsAPeer: this guard rejects every peer, because none responds.
func TestWhenTheGuardVetsAPeer(t *testing.T) {
	for name, test := range map[string]struct {
		isHeld, bootstrappedAlone bool
		peer                      raft.NodeID
		isVetted, isWitness       bool
	}{
		"running":               {false, false, 9, true, false},
		"running alone":         {false, true, 9, true, false},
		"held, an initial peer": {true, false, 2, true, false},
		"held, an unknown peer": {true, false, 9, true, true},
		"held, the only member": {true, true, 9, false, true},
	} {
		withRecovered(t, name, func(t *testing.T, p *Process, _ *memnet.Network) {
			p.replacer, p.bootstrappedAlone = newReplacer(p.config, p.Host.Identity(), nil), test.bootstrappedAlone
			p.guard = handshake.NewGuard(guarded{p}, lineage.Record{Alone: true})
			p.config.Bootstrap = &BootstrapConfig{PeerWait: time.Second}
			if p.holdBootstrap(); !test.isHeld {
				p.endBootstrapHold()
			}
			silent := func(string) (wire.HelloReply, error) { return wire.HelloReply{}, io.EOF }
			err := p.vet(transport.Meeting{Peer: test.peer, Address: "w:1", Called: true, Ask: silent})
			if (err != nil) != test.isVetted || (len(p.bootstrap.witnesses) > 0) != test.isWitness {
				t.Errorf("got %v, and the witnesses %v", err, p.bootstrap.witnesses)
			}
			if got := p.replacer.inboundAddresses(); len(got) != 1 {
				t.Errorf("a replacement would ask at %q", got)
			}
		})
	}
}

// TestGuardStopsTheMember: each finding has its own error, by which the operator chooses the remedy.
func TestGuardStopsTheMember(t *testing.T) {
	for name, test := range map[string]struct {
		report func(guarded, raft.NodeID)
		want   error
	}{
		"a duplicate": {func(g guarded, id raft.NodeID) { g.BootstrappedTwice(id, true) }, host.ErrDuplicateBootstrap},
		"superseded":  {guarded.Supersede, host.ErrFailed},
	} {
		withRecovered(t, name, func(t *testing.T, p *Process, _ *memnet.Network) {
			p.replacer = newReplacer(p.config, p.Host.Identity(), nil)
			test.report(guarded{p}, 2)
			if s := (guarded{p}).State(); !errors.Is(s.Err, test.want) || s.WasLost {
				t.Errorf("got %+v", s)
			}
			if p.replacer.lost.Store(true); !(guarded{p}).State().WasLost {
				t.Error("a replacement would be taken for a second bootstrap")
			}
		})
	}
}

// TestWhoHasRejectedTheMember: a server of another cluster is at the address of member 2, and member 3 is down.
func TestWhoHasRejectedTheMember(t *testing.T) {
	withRecovered(t, "two", func(t *testing.T, p *Process, network *memnet.Network) {
		other, err := transport.Listen(transport.Config{
			ID: 2, ClusterID: 9, Listen: "b:1", Network: network.Host("b"), Logger: p.config.Logger,
		}, p.Host)
		if err != nil {
			t.Fatal(err)
		}
		defer other.Close()
		p.Transport.SetPeer(2, "b:1")
		p.Transport.SetPeer(3, "c:1")
		time.Sleep(time.Second)
		if g := (guarded{p}); !g.IsRejectedBy(2) || g.IsRejectedBy(3) {
			t.Errorf("the peers are %+v", p.Transport.Stats().Peers)
		}
	})
}

// reviewedMember counts the reviews of its guard.
type reviewedMember struct {
	handshake.Member
	reviews atomic.Int64
}

func (m *reviewedMember) State() handshake.State {
	m.reviews.Add(1)
	return handshake.State{}
}

// TestChangesWakeTheChecks: the guard's review, the pinning of keys, and for a change of members the wait for a voter.
func TestChangesWakeTheChecks(t *testing.T) {
	withRecovered(t, "each", func(t *testing.T, p *Process, _ *memnet.Network) {
		p.membersChanged, p.reviewDue = make(chan struct{}, 1), make(chan struct{}, 1)
		member, pins := &reviewedMember{}, new(atomic.Int64)
		p.guard = handshake.NewGuard(member, lineage.Record{})
		p.startPinning(&failingDialer{}, func() { pins.Add(1) })
		go p.reviewBootstrap()
		for _, notice := range []host.Notice{{Kind: host.NoticeLeader}, {Kind: host.NoticeMembers}} {
			synctest.Wait()
			member.reviews.Store(0)
			pins.Store(0)
			p.signalChange(notice)
			synctest.Wait()
			awaitsVoter := len(p.membersChanged) > 0
			if member.reviews.Load() == 0 || pins.Load() == 0 || awaitsVoter != (notice.Kind == host.NoticeMembers) {
				t.Errorf("after %+v: %d reviews, %d pins, %t", notice, member.reviews.Load(), pins.Load(), awaitsVoter)
			}
		}
	})
}

// TestWhenTheGuardAsksAboutAMisdirectedHello: a hello for an unrelated cluster concerns only a young cluster.
func TestWhenTheGuardAsksAboutAMisdirectedHello(t *testing.T) {
	for name, test := range map[string]struct{ isRelated, heeds, isAsked bool }{
		"for a related member":            {isRelated: true, isAsked: true},
		"for an unrelated cluster":        {},
		"for an unrelated cluster, young": {heeds: true, isAsked: true},
	} {
		withRecovered(t, name, func(t *testing.T, p *Process, _ *memnet.Network) {
			p.replacer = newReplacer(p.config, p.Host.Identity(), nil)
			p.guard = handshake.NewGuard(guarded{p}, lineage.Record{})
			p.youth.left.Store(int64(youthTime))
			p.youth.heedsOtherClusters = test.heeds
			isAsked := false
			ask := func(string) (wire.HelloReply, error) {
				isAsked = true
				return wire.HelloReply{}, io.EOF
			}
			p.vetMisdirected(transport.Meeting{Peer: 9, Called: true, Ask: ask, IsForRelatedMember: test.isRelated})
			if isAsked != test.isAsked {
				t.Errorf("the guard has asked the peer: %t", isAsked)
			}
		})
	}
}
