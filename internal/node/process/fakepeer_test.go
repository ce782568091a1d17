package process

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// FakePeer responds to queries, and accepts no member's connection.
type FakePeer struct {
	peerquery.Responder
	Cluster uint64
	ID      raft.NodeID
	// Index is that of its configuration, which lists the members in Incarnations.
	Index        raft.Index
	Incarnations map[raft.NodeID]uint64
	Doubts       bool
	// Edit, if not nil, may change a response. If it returns false, the server closes the connection instead.
	Edit func(form string, a *wire.Answer) bool
}

// Drops returns the Edit of a server that fails at one query.
func Drops(query string) func(string, *wire.Answer) bool {
	return func(form string, _ *wire.Answer) bool { return form != query }
}

// Listen serves port 1 of a host, until the listener is closed or the test ends.
func (p FakePeer) Listen(t *testing.T, network *memnet.Network, host string) net.Listener {
	t.Helper()
	l, err := network.Host(host).Listen(t.Context(), "tcp", host+":1")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	network.BothWays("a", host, memnet.Link{Delay: time.Millisecond}) // so the errors of other queries arrive first
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			context.AfterFunc(t.Context(), func() { conn.Close() }) // the clock stops with the test
			if h, err := wire.ReadHello(conn); err == nil && h.Question() {
				a := wire.Answer{Verdict: wire.Told, ClusterID: p.Cluster}
				a.Member, a.Incarnation, a.At = peerquery.Serve(p, h.Address)
				if p.Edit == nil || p.Edit(h.Address, &a) {
					conn.Write(wire.AppendAnswer(nil, a))
				}
			}
			conn.Close()
		}
	}()
	return l
}

func (p FakePeer) Identify() peerquery.Lookup {
	return peerquery.Lookup{Member: p.ID, Incarnation: uint64(p.ID), Version: p.Index}
}

func (p FakePeer) FindID(id raft.NodeID) peerquery.Lookup {
	if incarnation, isListed := p.Incarnations[id]; isListed {
		return peerquery.Lookup{Member: id, Incarnation: incarnation, Version: p.Index}
	}
	return peerquery.Lookup{Version: p.Index}
}

func (p FakePeer) DoubtsBootstrap() bool                         { return p.Doubts }
func (p FakePeer) FindAddress(string) peerquery.Lookup           { return peerquery.Lookup{Version: p.Index} }
func (FakePeer) Replace(peerquery.Replace) peerquery.Replacement { return peerquery.Replacement{} }

// SessionSupport confirms nothing. A member asks for it in any test that runs for sessionCheckInterval.
func (FakePeer) SessionSupport() peerquery.SessionSupport { return peerquery.SessionSupport{} }
