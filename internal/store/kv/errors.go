package kv

import "errors"

// These errors have etcd's exact texts, because clients recognize them by text. A command or request that fails with
// one of them has changed nothing.
var (
	// ErrEmptyKey: a request without a key.
	ErrEmptyKey = errors.New("etcdserver: key is not provided")
	// ErrKeyNotFound: a put with IgnoreValue or IgnoreLease of a key that does not exist; a Txn with an empty Op.
	ErrKeyNotFound = errors.New("etcdserver: key not found")
	// ErrValueProvided: a put with both IgnoreValue and a value.
	ErrValueProvided = errors.New("etcdserver: value is provided")
	// ErrLeaseProvided: a put with both IgnoreLease and a lease.
	ErrLeaseProvided = errors.New("etcdserver: lease is provided")
	// ErrTooManyOps: a Txn with more compares or operations than Limits allow, or one that is nested too deep.
	ErrTooManyOps = errors.New("etcdserver: too many operations in txn request")
	// ErrDuplicateKey: a Txn that puts a key twice, or puts one that it deletes.
	ErrDuplicateKey = errors.New("etcdserver: duplicate key given in txn request")
	// ErrInvalidSortOption: a sort order or target that does not exist.
	ErrInvalidSortOption = errors.New("etcdserver: invalid sort option")
	// ErrCompacted: the revision is older than the last compaction; for a compaction, no newer than it.
	ErrCompacted = errors.New("etcdserver: mvcc: required revision has been compacted")
	// ErrFutureRevision: the revision is greater than the current revision.
	ErrFutureRevision = errors.New("etcdserver: mvcc: required revision is a future revision")
	// ErrLeaseNotFound: a put or a revoke that names a lease that does not exist.
	ErrLeaseNotFound = errors.New("etcdserver: requested lease not found")
	// ErrLeaseExists: a grant with a lease ID that is in use.
	ErrLeaseExists = errors.New("etcdserver: lease already exists")
	// ErrLeaseTTLTooLarge: a grant of a lease for more than 9,000,000,000 seconds.
	ErrLeaseTTLTooLarge = errors.New("etcdserver: too large lease TTL")
	// ErrNoSpace: the store of a member is full (AlarmNoSpace), and the command would make it grow.
	ErrNoSpace = errors.New("etcdserver: mvcc: database space exceeded")
	// ErrCorrupt: a member's data differs from the others' (AlarmCorrupt), and the command would change data.
	ErrCorrupt = errors.New("etcdserver: corrupt cluster")
)

// These errors have no equivalent in etcd.
var (
	// ErrInvalidCompare: a Compare with a result or target that does not exist.
	ErrInvalidCompare = errors.New("kv: compare with an unknown result or target")
	// ErrInvalidCommand: a Command that does not set exactly one field, or an Op that sets several.
	ErrInvalidCommand = errors.New("kv: command must specify exactly one operation")
	// ErrInvalidLease: a grant without an ID or a TTL, or a KeepLeasesRequest without a member or a new token.
	ErrInvalidLease = errors.New("kv: lease without an ID or a TTL, or lessor without a member or a new token")
	// ErrNotKeeper: the primary lessor is now another member.
	ErrNotKeeper = errors.New("kv: another member is the primary lessor")
	// ErrInvalidAlarm: an alarm that is neither AlarmNoSpace nor AlarmCorrupt.
	ErrInvalidAlarm = errors.New("kv: alarm of an unknown type")
	// ErrTooManyAlarms: 1,000 alarms are active. Disarm those of members that do not exist.
	ErrTooManyAlarms = errors.New("kv: too many alarms: the limit is 1000")
	// ErrHistoryDue: a write to a restored store that has not applied a NewHistoryRequest yet.
	ErrHistoryDue = errors.New("kv: the restored cluster has not started its new history yet")
	// ErrNotReadOnly: ReadTxnContext of a Txn that may write. Propose it instead.
	ErrNotReadOnly = errors.New("kv: txn is not read-only")
)
