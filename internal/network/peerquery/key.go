package peerquery

import (
	"context"
	"fmt"
	"net"
	"strings"

	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// Pin is what a peer knows about a key.
type Pin struct {
	Cluster uint64
	Member  raft.NodeID // for which its configuration pins the key, or zero
	Version raft.Index  // the index of that configuration

	HasKeys    bool // false for a library; 0.8.0 pins no key for such a peer
	IsRequired bool // it requires keys of peers that have no verified certificate
	IsPinned   bool // its configuration pins its own key, so it is not replaying an ancient one
	HasLeader  bool
}

// flags lists the fields in the order of their bits.
func (p *Pin) flags() []*bool { return []*bool{&p.HasKeys, &p.IsRequired, &p.IsPinned, &p.HasLeader} }

// FindKey looks up a key, which may be zero.
func (p Peer) FindKey(key peerkey.Key) (Pin, error) {
	a, err := p(keyForm + string(key))
	pin := Pin{Cluster: a.ClusterID, Member: a.Member, Version: a.At}
	for bit, flag := range pin.flags() {
		*flag = a.Incarnation&(1<<bit) != 0
	}
	return pin, err
}

func servePin(r Responder, form string) (member raft.NodeID, flags uint64, version raft.Index) {
	pin := r.FindKey(peerkey.Parse(strings.TrimPrefix(form, keyForm)))
	for bit, flag := range pin.flags() {
		if *flag {
			flags |= 1 << bit
		}
	}
	return pin.Member, flags, pin.Version
}

// ChangesMembers reports whether a query can change the cluster. Only its Sender may send it.
func ChangesMembers(form string) bool {
	q, is := parseReplace(form)
	return is && q.Incarnation != 0
}

// KeyHolder returns the peer at an address, which must prove a key in each query. That key is stored in *proved.
func KeyHolder(ctx context.Context, d Dialer, own *peerkey.Secret, address string, proved *peerkey.Key) Peer {
	return func(form string) (wire.Answer, error) {
		conn, err := d.Connect(ctx, address)
		if err != nil {
			return wire.Answer{}, err
		}
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { conn.Close() })()
		secured, a, err := own.Exchange(conn, wire.Hello{Address: form, WantsKeys: true})
		*proved = peerkey.KeyOf(secured)
		switch {
		case err != nil:
			return wire.Answer{}, err
		case a.Verdict != wire.Told || *proved == "":
			return wire.Answer{}, fmt.Errorf("the server at %s has not responded with a peer key", address)
		}
		return a, nil
	}
}

// DialAsJoiner opens a peer stream for a server that is not a member. d must have a peer certificate.
func DialAsJoiner(ctx context.Context, d Dialer, address string) (net.Conn, error) {
	conn, err := d.Connect(ctx, address)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	_, a, err := (*peerkey.Secret)(nil).Exchange(conn, wire.Hello{Address: joinForm})
	switch {
	case !stop():
		err = ctx.Err()
	case err == nil && a.Verdict != wire.Told:
		err = fmt.Errorf("the peer port has rejected this server: %s", a.Reason)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// IsJoiner reports whether h is the query of DialAsJoiner. The stream follows a response with the verdict Told.
func IsJoiner(h wire.Hello) bool { return h.Question() && h.Address == joinForm }
