package part

import (
	"context"
	"io"
	"iter"
	"net"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/proposaltag"
	"github.com/balsa-raft/balsa/internal/recording"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Node is the Raft node of a member: a *node.Node[kv.Command, kv.Response], or a fake in tests.
type Node interface {
	Propose(ctx context.Context, command kv.Command) (node.Result[kv.Response], error)
	ProposeTagged(ctx context.Context, command kv.Command, tag *proposaltag.Tag) (node.Result[kv.Response], error)
	Await(ctx context.Context, tag *proposaltag.Tag, delegate func()) (node.Result[kv.Response], error)
	Read(ctx context.Context, level balsa.ReadConsistency) (balsa.Index, error)
	CheckCaughtUp() error
	ChangeMembers(ctx context.Context, change node.Change) error
	TransferLeadership(ctx context.Context, to balsa.NodeID) error
	Status() node.Status
	CompactSoon()
	ArchiveNow(ctx context.Context) error
	Record(ctx context.Context, w io.Writer, o recording.Options) error
	Connections() []node.Connection
	Done() <-chan struct{}
	Err() error
	Close() error
	// Dial and Listener are for calls between members: see PeerTransport.
	Dial(ctx context.Context, to balsa.NodeID) (net.Conn, error)
	Listener() *transport.Listener
	RTT(to balsa.NodeID) rtt.Estimate
}

// EventSource is a node that reports its events.
type EventSource interface {
	Events(ctx context.Context) iter.Seq2[node.Event, node.Status]
}
