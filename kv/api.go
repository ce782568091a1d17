package kv

import "github.com/balsa-raft/balsa/auth"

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

// RangeResponse is the response to RangeRequest. Revision is the store's at the time, not the one asked for.
type RangeResponse struct {
	Revision int64
	KVs      []KeyValue
	More     bool
	Count    int64 // all keys in the range, whatever Limit and filters leave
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

// DeleteRangeRequest deletes the keys in [Key, RangeEnd), read as in RangeRequest.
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

// CompareResult is how a compare relates the key's field to its own; its values are etcd's.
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

// TxnRequest does Success if every Compare holds, else Failure, as one change of one revision.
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

// CompactRequest forgets the versions that were superseded at or before Revision.
type CompactRequest struct {
	Revision int64
}

// CompactResponse is the response to CompactRequest.
type CompactResponse struct {
	Revision int64
}

// LeaseGrantRequest makes a lease.
type LeaseGrantRequest struct {
	ID  int64 // not 0: if the client names none, the server draws one
	TTL int64 // in seconds, at least 1
}

// LeaseGrantResponse is the response to LeaseGrantRequest, which changes no revision.
type LeaseGrantResponse struct {
	Revision int64
}

// LeaseRevokeRequest ends a lease and deletes the keys that are attached to it, in their order, as one revision.
type LeaseRevokeRequest struct {
	ID     int64
	Grant  uint64 // if not 0: only if the lease is still of this grant (Lease.Grant)
	Keeper uint64 // if not 0: only while this is the primary lessor's token (Keeper.Token)
}

// LeaseRevokeResponse is the response to LeaseRevokeRequest.
type LeaseRevokeResponse struct {
	Revision int64
}

// KeepLeasesRequest makes a member the primary lessor. Only the primary renews leases and revokes those that
// have expired.
type KeepLeasesRequest struct {
	Member uint64
	Token  uint64 // drawn by the member for this attempt, never 0
	After  uint64 // the previous primary's token, 0 for none; rejected if the primary has changed
}

// Lease is a lease as it was granted.
type Lease struct {
	ID, TTL int64
	Grant   uint64 // the number of its grant, from 1; a later grant, even of the same id, has a higher one
}

// Keeper is the primary lessor: the member that renews and expires leases.
type Keeper struct {
	Member, Token uint64
}

// MemberAttributes is what a member publishes about itself for other members to show, and where its peers reach
// it.
type MemberAttributes struct {
	ID         uint64
	Name       string
	ClientURLs []string
	PeerURLs   []string // set by MemberPeerURLs; Publish leaves them as they are
}

// MemberPeerURLs records all URLs at which a member's peers reach it.
type MemberPeerURLs struct {
	ID   uint64
	URLs []string
}

// ForgetMember deletes the MemberAttributes of a member that was removed.
type ForgetMember struct {
	ID uint64
}

// Command is what is replicated. Exactly one field is set, beside Caller.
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

	// Caller is who asks for the command. It is set while authentication is on (Store.Auth), and nil otherwise, or if
	// the server itself asks. Rights may change on the way through the log, so that the store checks them again when it
	// applies the command: see Permits.
	Caller *auth.Caller
}

// Response is the result of a Command: Err is one of this package's errors or, about users and rights, of package auth,
// or the field of the command's kind is set.
type Response struct {
	Put         *PutResponse
	DeleteRange *DeleteRangeResponse
	Txn         *TxnResponse
	Compact     *CompactResponse
	LeaseGrant  *LeaseGrantResponse
	LeaseRevoke *LeaseRevokeResponse
	Err         error
}
