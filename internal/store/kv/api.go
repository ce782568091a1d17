package kv

import "github.com/balsa-raft/balsa/internal/store/auth"

// KeyValue is one version of a key.
type KeyValue struct {
	Key            []byte
	Value          []byte
	CreateRevision int64 // the revision of the put that created the key
	ModRevision    int64 // the revision of this version
	Version        int64 // 1 at creation, one more with each put
	Lease          int64
}

// RangeRequest reads the keys in [Key, RangeEnd): one key if RangeEnd is empty, every key from Key on if it is "\x00".
type RangeRequest struct {
	Key, RangeEnd []byte
	Limit         int64 // at most this many keys; 0 for all
	Revision      int64 // as of this revision; 0 or less for the latest
	SortOrder     SortOrder
	SortTarget    SortTarget
	KeysOnly      bool
	CountOnly     bool

	MinModRevision, MaxModRevision       int64 // 0: no bound
	MinCreateRevision, MaxCreateRevision int64
}

// SortOrder is the direction of a sort; its values are etcd's.
type SortOrder int32

// The sort orders.
const (
	SortNone SortOrder = iota
	SortAscend
	SortDescend
)

// SortTarget is the field to sort by; its values are etcd's.
type SortTarget int32

// The sort targets.
const (
	SortByKey SortTarget = iota
	SortByVersion
	SortByCreate
	SortByMod
	SortByValue
)

// RangeResponse is the response to RangeRequest. Revision is the store's current revision, not the requested one.
type RangeResponse struct {
	Revision int64
	KVs      []KeyValue
	More     bool
	Count    int64 // all keys in the range, regardless of Limit and filters
}

// PutRequest writes a key.
type PutRequest struct {
	Key, Value  []byte
	Lease       int64
	PrevKV      bool // return the version that is replaced
	IgnoreValue bool // keep the value
	IgnoreLease bool // keep the lease
}

// PutResponse is the response to PutRequest.
type PutResponse struct {
	Revision int64
	PrevKV   *KeyValue
}

// DeleteRangeRequest deletes the keys in [Key, RangeEnd). RangeEnd is interpreted as in RangeRequest.
type DeleteRangeRequest struct {
	Key, RangeEnd []byte
	PrevKV        bool
}

// DeleteRangeResponse is the response to DeleteRangeRequest.
type DeleteRangeResponse struct {
	Revision int64
	Deleted  int64
	PrevKVs  []KeyValue
}

// CompareResult is the comparison operator of a Compare; its values are etcd's.
type CompareResult int32

// The compare results.
const (
	CompareEqual CompareResult = iota
	CompareGreater
	CompareLess
	CompareNotEqual
)

// CompareTarget is the field that is compared; its values are etcd's.
type CompareTarget int32

// The compare targets.
const (
	CompareVersion CompareTarget = iota
	CompareCreate
	CompareMod
	CompareValue
	CompareLease
)

// Compare is one condition of a Txn: every key in [Key, RangeEnd) must satisfy it.
type Compare struct {
	Result        CompareResult
	Target        CompareTarget
	Key, RangeEnd []byte
	Number        int64  // the operand, for every target but CompareValue
	Value         []byte // the operand of CompareValue
}

// Op is one operation of a Txn; exactly one field is set.
type Op struct {
	Range       *RangeRequest
	Put         *PutRequest
	DeleteRange *DeleteRangeRequest
	Txn         *TxnRequest
}

// TxnRequest runs Success if every Compare holds, and otherwise Failure, atomically and in one revision.
type TxnRequest struct {
	Compare          []Compare
	Success, Failure []Op
}

// OpResponse is the response to an Op; the same field is set.
type OpResponse struct {
	Range       *RangeResponse
	Put         *PutResponse
	DeleteRange *DeleteRangeResponse
	Txn         *TxnResponse
}

// TxnResponse is the response to TxnRequest.
type TxnResponse struct {
	Revision  int64
	Succeeded bool
	Responses []OpResponse
}

// CompactRequest discards the versions that were superseded at or before Revision.
type CompactRequest struct {
	Revision int64
}

// CompactResponse is the response to CompactRequest.
type CompactResponse struct {
	Revision int64
}

// LeaseGrantRequest creates a lease.
type LeaseGrantRequest struct {
	ID  int64 // never 0: if the client specifies no ID, the server picks one
	TTL int64 // in seconds, at least 1
}

// LeaseGrantResponse is the response to LeaseGrantRequest, which changes no revision.
type LeaseGrantResponse struct {
	Revision int64
}

// LeaseRevokeRequest revokes a lease and deletes its attached keys, in key order and in one revision.
type LeaseRevokeRequest struct {
	ID     int64
	Grant  uint64 // if not 0, revoke only if Lease.Grant matches
	Keeper uint64 // if not 0, revoke only if this is the primary lessor's token (Keeper.Token)
}

// LeaseRevokeResponse is the response to LeaseRevokeRequest.
type LeaseRevokeResponse struct {
	Revision int64
}

// KeepLeasesRequest makes a member the primary lessor. Only the primary renews leases and revokes those that
// have expired.
type KeepLeasesRequest struct {
	Member uint64
	Token  uint64 // fencing token that the member picks for this attempt; never 0
	After  uint64 // the previous primary's token, 0 for none; rejected if the primary has changed
}

// Lease is a lease as it was granted.
type Lease struct {
	ID, TTL int64
	Grant   uint64 // sequence number of the grant, from 1; granting the same ID again yields a higher one
}

// Keeper is the primary lessor: the member that renews and expires leases.
type Keeper struct {
	Member, Token uint64
}

// MemberAttributes is the name and client URLs that a member publishes to the cluster, and its peer URLs.
type MemberAttributes struct {
	ID         uint64
	Name       string
	ClientURLs []string
	PeerURLs   []string // set by MemberPeerURLs; Publish leaves them as they are
}

// MemberPeerURLs sets a member's peer URLs.
type MemberPeerURLs struct {
	ID   uint64
	URLs []string
}

// ForgetMember deletes the MemberAttributes of a member that was removed.
type ForgetMember struct {
	ID uint64
}

// Command is a replicated command. Exactly one field is set, apart from Caller.
type Command struct {
	Put         *PutRequest
	DeleteRange *DeleteRangeRequest
	Txn         *TxnRequest
	Compact     *CompactRequest
	Publish     *MemberAttributes
	PeerURLs    *MemberPeerURLs
	Forget      *ForgetMember
	LeaseGrant  *LeaseGrantRequest
	LeaseRevoke *LeaseRevokeRequest
	KeepLeases  *KeepLeasesRequest
	Alarm       *AlarmRequest
	Auth        *auth.Change
	NewHistory  *NewHistoryRequest

	// Caller is the user that issued the command. It is nil if authentication is disabled (Store.Auth), or if the
	// server itself issued the command. Permissions may change before the command commits, so the store checks them
	// again when it applies the command: see Permits.
	Caller *auth.Caller
}

// Response is the result of a Command. Either Err is an error of this package or of package auth, or the field that
// matches the command's kind is set.
type Response struct {
	Put         *PutResponse
	DeleteRange *DeleteRangeResponse
	Txn         *TxnResponse
	Compact     *CompactResponse
	LeaseGrant  *LeaseGrantResponse
	LeaseRevoke *LeaseRevokeResponse
	Err         error
}
