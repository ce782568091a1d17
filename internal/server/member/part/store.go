package part

import (
	"context"

	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/internal/store/watch"
)

// Store is a *kv.Store without the methods that change it: a part reads what this member has applied, and writes only
// through the Node. Tests wrap it to pause a call at a chosen point.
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
	NewHistoryStatus() kv.NewHistoryStatus
}

// LeasesPerRead is how many leases are read from the store at once. Commands wait meanwhile.
const LeasesPerRead = 512
