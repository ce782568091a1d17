package process

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/node/keyring"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// leadingHolder is a leader that has recorded the data directories of all members.
type leadingHolder struct{ keyHolder }

func (leadingHolder) Leader() raft.NodeID { return 1 }

func (leadingHolder) Configuration() raft.ConfigurationAt {
	return raft.ConfigurationAt{Index: 5, Configuration: raft.Configuration{Members: []raft.Member{
		{ID: 1, Incarnation: 1}, {ID: 2, Incarnation: 2}, {ID: 3, Incarnation: 3},
	}}}
}

// failingDialer records the last address.
type failingDialer struct{ address atomic.Value }

func (d *failingDialer) Connect(_ context.Context, address string) (net.Conn, error) {
	d.address.Store(address)
	return nil, io.EOF
}

func (d *failingDialer) Ask(ctx context.Context, address, _ string) (wire.HelloReply, error) {
	_, err := d.Connect(ctx, address)
	return wire.HelloReply{}, err
}

// startPinning runs the keyring of a leader. It calls onPin instead of changing the members.
func (p *Process) startPinning(dialer *failingDialer, onPin func()) {
	no := func() bool { return false }
	p.keys = keyring.New(keyring.Config{
		Settings: peerkey.Settings{Secret: peerkey.NewSecret(peerkey.NewSeed()), IsAuthOn: no, MayAuthBeOn: no},
		Member:   leadingHolder{keyHolder{p}}, Dialer: dialer,
	})
	go p.keys.Pin(p.Ctx, keyring.Actions{SetNames: func(raft.Index, []raft.Member) error { onPin(); return nil }})
}

// TestNewProcessOfAPeer: the leader asks it for its key, or it would get no pin. It may also run another release now.
func TestNewProcessOfAPeer(t *testing.T) {
	for name, peer := range map[string]FakePeer{
		"the peer": {Cluster: recovered, ID: 2}, "another member": {Cluster: recovered, ID: 3},
		"another cluster": {Cluster: 9, ID: 2},
	} {
		withRecovered(t, name, func(t *testing.T, p *Process, network *memnet.Network) {
			dialer := &failingDialer{}
			p.startPinning(dialer, func() {})
			p.sessionIDs.init(true)
			peer.Listen(t, network, "w")
			isPeer := p.checkRelease(t.Context(), recovered, 2, "w:1") == nil
			synctest.Wait()
			asked, checks := dialer.address.Load(), len(p.sessionIDs.checkDue) > 0
			if isPeer != (name == "the peer") || (asked == "w:1") != isPeer || checks != isPeer {
				t.Errorf("accepted: %t; the key is fetched at %v; sessions are checked: %t", isPeer, asked, checks)
			}
		})
	}
}
