package transport

import (
	"context"
	"errors"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/wire"
)

// Meeting is a connection that is about to be made, for Config.Vet.
type Meeting struct {
	Peer raft.NodeID
	// Called: the peer has dialled this member, and not the other way round.
	Called bool
	// Address is where the peer is said to be. It is empty if the peer has dialled and advertises none.
	Address string
	// Ask sends a query to the peer's presumed address: see the function Ask. Another server may respond there.
	Ask func(about string) (wire.Answer, error)
}

var errNoAddress = errors.New("it did not advertise an address")

// vet asks Config.Vet about the peer at an address.
func (t *Transport) vet(ctx context.Context, peer raft.NodeID, address string, called bool) error {
	if t.config.Vet == nil {
		return nil
	}
	ask := func(about string) (wire.Answer, error) {
		if address == "" {
			return wire.Answer{}, errNoAddress
		}
		return t.Ask(ctx, address, about)
	}
	return t.config.Vet(Meeting{Peer: peer, Called: called, Address: address, Ask: ask})
}

// vetCaller asks Config.Vet about the sender of h. A process to which there is a connection has passed already. It may
// well be reached elsewhere than its hello says.
func (t *Transport) vetCaller(h wire.Hello) error {
	if p := (*t.peers.Load())[h.From]; p != nil {
		p.mu.Lock()
		main := &p.lanes[wire.Main]
		passed := main.connected && main.boot == h.Boot
		p.mu.Unlock()
		if passed {
			return nil
		}
	}
	return t.vet(t.ctx, h.From, h.Address, true)
}

// identifyCluster calls Config.MeetCluster if a handshake has failed for the cluster ID. A rejection lacks the ID.
func (t *Transport) identifyCluster(ctx context.Context, address string, cause error) {
	var r *rejectedError
	if t.config.MeetCluster == nil || !errors.As(cause, &r) || r.verdict != wire.WrongCluster {
		return
	}
	if a, err := t.Ask(ctx, address, ""); err == nil { // else the next dial asks again
		t.config.MeetCluster(a.ClusterID)
	}
}
