package process

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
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
	// IsOld makes it take a call for an address, as 0.8.0 does.
	IsOld bool
	// Edit implies IsOld, and may change a response. If it returns false, the server closes the connection instead.
	Edit func(form string, a *wire.HelloReply) bool
}

// Drops returns the Edit of a server that fails at one query.
func Drops(query string) func(string, *wire.HelloReply) bool {
	return func(form string, _ *wire.HelloReply) bool { return form != query }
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
				if (p.IsOld || p.Edit != nil) && strings.HasPrefix(h.Address, "+call:") {
					h.Address = "unknown:1"
				}
				a, _ := peerquery.Serve(p, h.Address)
				if p.Edit == nil || p.Edit(h.Address, &a) {
					conn.Write(wire.AppendHelloReply(nil, a))
				}
			}
			conn.Close()
		}
	}()
	return l
}

func (p FakePeer) Describe() lineage.Description {
	d := lineage.Description{
		Phase: lineage.PhaseRunning, Cluster: p.Cluster, Member: p.ID, Incarnation: uint64(p.ID), Index: p.Index,
	}
	if p.Doubts {
		d.Phase = lineage.PhaseHeld
	}
	for id, incarnation := range p.Incarnations {
		d.Members = append(d.Members, lineage.Listed{ID: id, Incarnation: incarnation})
	}
	return d
}

func (p FakePeer) FindAddress(string) peerquery.Lookup           { return peerquery.Lookup{Version: p.Index} }
func (FakePeer) FindKey(peerkey.Key) peerquery.Pin               { return peerquery.Pin{} }
func (FakePeer) Replace(peerquery.Replace) peerquery.Replacement { return peerquery.Replacement{} }
