package keyring

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/balsa-raft/balsa/internal/lifecycle/resume"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// mesh is a world whose servers may be stale, forged or silent.
type mesh struct {
	*world
	mu      sync.Mutex
	peers   map[raft.NodeID]fakePeer // by the member at whose address they are
	queries int
}

// fakePeer is a server with one member's key. With only key and knows, it is that member.
type fakePeer struct {
	peerquery.Responder
	key   raft.NodeID
	knows raft.ConfigurationAt
	self  peerquery.Lookup // if not zero, what it claims to be

	isForeign, isUnpinned, isLeaderless, isOpen, isSilent bool
	// next takes the address after one query with a key.
	next *fakePeer
}

type peers = map[raft.NodeID]fakePeer

func onMesh(t *testing.T, name string, own raft.ConfigurationAt, all peers, test func(*testing.T, *mesh)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			m := &mesh{world: newWorld(own), peers: peers{}}
			for at, p := range all {
				m.peers[at] = p
			}
			m.config.Dialer = m
			test(t, m)
		})
	})
}

func (m *mesh) find(address string, advances bool) (fakePeer, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.queries++
	for at, p := range m.peers {
		if addressOf(at) == address {
			if advances && p.next != nil {
				m.peers[at] = *p.next
			}
			return p, nil
		}
	}
	return fakePeer{}, errors.New("connection refused")
}

func (m *mesh) Ask(_ context.Context, address, form string) (wire.HelloReply, error) {
	p, err := m.find(address, false)
	if err != nil {
		return wire.HelloReply{}, err
	}
	return p.respond(form), nil
}

func (m *mesh) Connect(_ context.Context, address string) (net.Conn, error) {
	p, err := m.find(address, true)
	if err != nil {
		return nil, err
	}
	dialed, accepted := net.Pipe()
	go func() {
		defer accepted.Close()
		switch h, _ := wire.ReadHello(accepted); {
		case p.isSilent:
			io.Copy(io.Discard, accepted)
		case peerquery.IsLogReport(h.Address):
			accepted.Write(p.logReport())
		default:
			conn, h, _ := secrets[p.key].Challenge(accepted)
			conn.Write(wire.AppendHelloReply(nil, p.respond(h.Address)))
		}
	}()
	return dialed, nil
}

func (p fakePeer) respond(form string) wire.HelloReply {
	a, _ := peerquery.Serve(p, form)
	return a
}

func (p fakePeer) logReport() []byte {
	var voters raft.Configuration
	for _, m := range p.knows.Members {
		m.Suffrage, m.Target = raft.Voter, raft.Voter
		voters.Members = append(voters.Members, m)
	}
	return resume.Report{Configuration: raft.AppendConfiguration(nil, voters)}.Encode()
}

func (p fakePeer) Describe() lineage.Description {
	r := lineage.Record{Cluster: 9, Member: p.key, Incarnation: uint64(p.key)}
	r.Membership = lineage.MembershipOf(p.knows)
	if p.self != (peerquery.Lookup{}) {
		r.Member, r.Incarnation = p.self.Member, p.self.Incarnation
	}
	if p.isForeign {
		r.Cluster++
	}
	return r.Description()
}

func (p fakePeer) FindKey(key peerkey.Key) peerquery.Pin {
	return peerquery.Pin{
		Member: holderOf(p.knows, key).ID, Version: p.knows.Index,
		HasKeys: true, IsRequired: !p.isOpen, IsPinned: !p.isUnpinned, HasLeader: !p.isLeaderless,
	}
}

// edited returns a configuration in which one member is changed.
func edited(c raft.ConfigurationAt, id raft.NodeID, edit func(*raft.Member)) raft.ConfigurationAt {
	c.Members = append([]raft.Member(nil), c.Members...)
	for i := range c.Members {
		if c.Members[i].ID == id {
			edit(&c.Members[i])
		}
	}
	return c
}

func withKey(c raft.ConfigurationAt, id, key raft.NodeID) raft.ConfigurationAt {
	return edited(c, id, func(m *raft.Member) { m.Name = string(keyOf(key)) })
}

func withIncarnation(c raft.ConfigurationAt, id raft.NodeID, incarnation uint64) raft.ConfigurationAt {
	return edited(c, id, func(m *raft.Member) { m.Incarnation = incarnation })
}
