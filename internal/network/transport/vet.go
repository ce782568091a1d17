package transport

import (
	"context"
	"errors"

	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// Meeting describes a pending connection for Config.Vet.
type Meeting struct {
	Peer raft.NodeID
	// Called is true for an inbound connection: the peer dialed this member.
	Called bool
	// These can be true only for Config.Misdirected. IsForRelatedMember means that the hello was for another member of
	// this cluster, or of one that was recovered from it, and that the peer has an address at which to ask it.
	IsOtherCluster, IsForRelatedMember bool
	// Address is the peer's presumed address. It is empty if the peer dialed and advertises none.
	Address string
	// Ask sends a query to the peer's presumed address: see the function Ask. Another server may respond there.
	Ask func(about string) (wire.HelloReply, error)
	// IsMember is false if members need keys, and the server at that address has none. Its responses must then change
	// nothing. It may be nil, which means true.
	IsMember func() bool
}

var errNoAddress = errors.New("it did not advertise an address")

// vet calls Config.Vet for the peer at an address.
func (t *Transport) vet(ctx context.Context, peer raft.NodeID, address string, isInbound bool) error {
	if t.config.Vet == nil {
		return nil
	}
	return t.config.Vet(t.meeting(ctx, peer, address, isInbound))
}

func (t *Transport) meeting(ctx context.Context, peer raft.NodeID, address string, isInbound bool) Meeting {
	m := Meeting{Peer: peer, Called: isInbound, Address: address}
	m.Ask = func(about string) (wire.HelloReply, error) {
		if address == "" {
			return wire.HelloReply{}, errNoAddress
		}
		return t.askAnybody(ctx, address, about)
	}
	m.IsMember = func() bool {
		if !t.verifiesResponses() {
			return true
		}
		found, err := peerquery.At(ctx, t, address).Identify()
		return err == nil && found.Member == peer
	}
	return m
}

// vetInbound calls Config.Vet for the sender of h. It skips a process to which there is an outbound connection: that
// one was already vetted, possibly at a different address than the one in its hello.
func (t *Transport) vetInbound(h wire.Hello) error {
	if p := (*t.peers.Load())[h.From]; p != nil {
		p.mu.Lock()
		main := &p.lanes[wire.Main]
		vetted := main.connected && main.boot == h.Boot
		p.mu.Unlock()
		if vetted {
			return nil
		}
	}
	return t.vet(t.ctx, h.From, h.Address, true)
}

// identifyCluster calls Config.MeetCluster after a cluster ID mismatch. It has to query for the ID, because the
// rejection does not include it.
func (t *Transport) identifyCluster(ctx context.Context, address string, cause error) {
	var r *rejectedError
	if t.config.MeetCluster == nil || !errors.As(cause, &r) || r.verdict != wire.WrongCluster {
		return
	}
	if a, err := peerquery.At(ctx, t, address).Identify(); err == nil { // on failure, the next dial retries
		t.config.MeetCluster(a.Cluster)
	}
}
