// Package oldpeer has a fake member of 0.7.0. It connects as a member, and responds to queries as that release.
package oldpeer

import (
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"

	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/protocol/stamp"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// Peer is a running fake.
type Peer struct {
	*transport.Transport
	Packets atomic.Int64 // that it has received
}

// Start starts a fake with config's ID, ClusterID, Listen, Network and Peers. It stops at the end of the test.
func Start(t testing.TB, config transport.Config) *Peer {
	t.Helper()
	const configurationIndex = 7
	config.Logger = slog.New(slog.DiscardHandler)
	config.Serve = func(form string) (wire.HelloReply, bool) {
		a := wire.HelloReply{Verdict: wire.QueryResult, ClusterID: config.ClusterID, At: configurationIndex}
		if form == "" {
			a.Member, a.Incarnation = config.ID, config.Incarnation
		}
		fmt.Sscanf(form, "#%x", (*uint64)(&a.Member)) // it lists every ID; any other form finds no member
		return a, true
	}
	p := &Peer{}
	var err error
	if p.Transport, err = transport.Listen(config, handler{p}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	return p
}

type handler struct{ *Peer }

func (h handler) Receive(_ raft.NodeID, batch []wire.Packet) { h.Packets.Add(int64(len(batch))) }
func (handler) Stamps() stamp.Tracker                        { return nil }
func (handler) Unreachable(raft.NodeID)                      {}
func (handler) Rejected(raft.NodeID, wire.Verdict, string)   {}
