// Package part has what every part of a member is given: the Raft node, the store, the View of the cluster, and the
// gRPC connections to the other members.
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
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/internal/store/watch"
)

// Node is what the services need of a *node.Node[kv.Command, kv.Response].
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

// Store is what the services need of a *kv.Store: reads of what this member has applied.
type Store interface {
	Range(r kv.RangeRequest) (kv.RangeResponse, error)
	// RangeContext and ReadTxnContext charge the response to the call's account, and Measure says how much that is.
	RangeContext(ctx context.Context, r kv.RangeRequest) (kv.RangeResponse, error)
	ReadTxnContext(ctx context.Context, r kv.TxnRequest) (kv.TxnResponse, error)
	ReadSmallTxn(ctx context.Context, r kv.TxnRequest, bytesMax int64) (kv.TxnResponse, error)
	Measure(ctx context.Context, op kv.Op, bytesMax int64) (built, encoded int64)
	// Auth returns the users and their permissions: see kv.Store.Auth.
	Auth() *auth.State
	AuthBytes() int64
	NotifyAuth(chan<- struct{})
	// Members returns what the members have published, in no particular order.
	Members() []kv.MemberAttributes
	// Pin keeps a revision readable over several reads.
	Pin(revision int64) (*kv.Pinned, error)
	watch.Store
	// Notify makes the store do a non-blocking send on c whenever it may have changed.
	Notify(c chan<- struct{})
	// These read the leases: see kv.Store.
	Lease(id int64) (kv.Lease, bool)
	LeasesAfter(grant uint64, n int) []kv.Lease
	CountLeases() int64
	Keeper() kv.Keeper
	IsEnding(id int64) bool
	LastEndedGrant() uint64
	CheckWriter(id int64, user string, authRevision uint64, check func() error) error
	VisitLeaseKeys(id int64, visit func(key string) bool)
	LeaseKeysContext(ctx context.Context, id int64) ([][]byte, error)
	CountLeaseKeys(id int64) int64
	// Level is the feature level that a member must support to read the store.
	Level() int
	// Hash hashes all replicated state.
	Hash() uint32
	// HashKV hashes the keys' history up to a revision, 0 for the latest.
	HashKV(revision int64) (kv.HashKVResponse, error)
	// Revisions returns a point-in-time view of the store's whole history.
	Revisions() *kv.Revisions
	// Weigh visits keys, and reports each key's contribution to Size.
	Weigh(from, end string, limit int, visit func(kv.Weight)) (next string)
	// Size returns the approximate size of the store in bytes.
	Size() int64
	// Alarms returns the active alarms, and QuotaAlarms the members whose quota has raised one. AlarmIs reports whether
	// a request would be a no-op.
	Alarms() []kv.Alarm
	QuotaAlarms() []uint64
	AlarmIs(r kv.AlarmRequest) bool
	// Refuses returns the error with which an active alarm rejects a command, or nil.
	Refuses(c kv.Command) error
	// Trim frees a batch of compacted data, and reports whether more remains.
	Trim() bool
	// TrimTo is Trim for a physical compaction, and reports whether that is complete.
	TrimTo(revision int64) (done bool)
	Counts() kv.Counts
	LargeCommandSteps() int64
	// History returns what the store records of a restore or a recovery.
	History() kv.History
}

// LeasesPerRead is how many leases are read from the store at once. Commands wait meanwhile.
const LeasesPerRead = 512

// EventSource is a node that reports its events.
type EventSource interface {
	Events(ctx context.Context) iter.Seq2[node.Event, node.Status]
}
