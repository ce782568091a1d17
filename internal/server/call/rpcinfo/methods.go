// Package rpcinfo describes RPCs: the table of all gRPC methods with their admission and authorization rules, and the
// address and certificate of a call's client.
package rpcinfo

import (
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
)

// Method describes a gRPC method for clients: which members serve it, what it requires and changes, and who may call
// it.
type Method struct {
	ServedBy     servedBy
	Needs        requirement
	Effect       effect
	Permission   Permission
	WhenDegraded routing
	// Label is the method's name in etcd's own metrics: the type in etcd_server_request_duration_seconds or, for a
	// stream, the API in etcd_network_server_stream_failures_total. If it is empty, the method is in neither.
	Label string
}

// servedBy is the set of members that serve a method.
type servedBy int

const (
	// voters: all but plain learners, as in etcd. Replicas serve every method.
	voters servedBy = iota + 1
	// AnyMember: learners, too.
	AnyMember
	// anyIfSerializable: learners serve only serializable reads.
	anyIfSerializable
)

// requirement is what a member needs before it serves a method.
type requirement int

const (
	// NeedsNothing: the method is served at once, in any state.
	NeedsNothing requirement = iota + 1
	// NeedsLocalView: it is served from local state. But a client that requires a leader is rejected while there is
	// none. The same holds for each requirement below.
	NeedsLocalView
	// NeedsCatchUp: this member waits until it has caught up to the state that it served before its restart.
	NeedsCatchUp
	// NeedsQuorum: the handler contacts the leader or a quorum.
	NeedsQuorum
	// NeedsLeadership: only the leader serves it. Any other member fails at once with "not leader".
	NeedsLeadership
	// needsByRequest: NeedsCatchUp for a serializable request, NeedsQuorum otherwise. The handler validates the request
	// and then calls AwaitReadable.
	needsByRequest
	// NeedsProposal: the handler calls Propose, which validates the request and then needs a quorum.
	NeedsProposal
)

// effect says what a method changes, and so which alarms forbid it: see kv.Store.Refuses.
type effect int

const (
	// Reads: nothing is changed, and no alarm forbids it.
	Reads effect = iota + 1
	// Grows: the store changes, and may grow. Both alarms forbid it, NOSPACE and CORRUPT.
	Grows
	// Frees: the store changes, and does not grow. CORRUPT forbids it.
	Frees
	// Administers: membership, leadership, users or alarms change. No alarm forbids it, or alarms could not be
	// resolved.
	Administers
)

// Permission says who may call a method while authentication is on.
type Permission int

const (
	// Anyone: anonymous clients too.
	Anyone Permission = iota + 1
	// AnyUser: authenticated clients, also with a certificate or a JWT that names no user. That is etcd's rule, and is
	// only for those of etcd's methods that health checks call.
	AnyUser
	// ExistingUser: clients that are authenticated as a user who exists.
	ExistingUser
	// Admin: users with the role root.
	Admin
	// PerMessage: it depends on the request, and for a stream on each message: see access.Checker.Permits.
	PerMessage
	// PerOperation: the handler does several operations on behalf of the user, and authorizes each.
	PerOperation
)

// routing says where a degraded member serves a method (ADR 36).
type routing int

const (
	// Forward: through a healthy peer. For Status, that supplies only the authorization and what the store knows.
	Forward routing = iota + 1
	// InSteps: the call stays here, because it may outlast any route. Its handler forwards single steps.
	InSteps
	// Local: the method is about this member. The proxy only confirms the client's permission.
	Local
)

// IsForwardable reports whether a method exists and is not Local.
func IsForwardable(method string) bool {
	m := Methods[method]
	return m != nil && m.WhenDegraded != Local
}

// Methods has a row for each gRPC method, by full name. The interceptors of package rpc apply it before each handler.
//
// To add a method, implement it in package rpc and add its row here. A server does not start without the row.
var Methods = map[string]*Method{
	"/etcdserverpb.KV/Range":       {anyIfSerializable, needsByRequest, Reads, PerMessage, Forward, "Range"},
	"/etcdserverpb.KV/RangeStream": {voters, needsByRequest, Reads, PerMessage, Forward, ""},
	"/etcdserverpb.KV/Put":         {voters, NeedsProposal, Grows, PerMessage, Forward, "Put"},
	"/etcdserverpb.KV/DeleteRange": {voters, NeedsProposal, Frees, PerMessage, Forward, "DeleteRange"},
	// A read-only Txn is needsByRequest and Reads.
	"/etcdserverpb.KV/Txn":     {voters, NeedsProposal, Grows, PerMessage, Forward, "Txn"},
	"/etcdserverpb.KV/Compact": {voters, NeedsProposal, Frees, Admin, Forward, "Compaction"},

	// Each watcher is NeedsCatchUp.
	"/etcdserverpb.Watch/Watch": {voters, NeedsLocalView, Reads, PerOperation, InSteps, "watch"},

	"/etcdserverpb.Lease/LeaseGrant":      {voters, NeedsProposal, Grows, ExistingUser, Forward, "LeaseGrant"},
	"/etcdserverpb.Lease/LeaseRevoke":     {voters, NeedsProposal, Frees, ExistingUser, Forward, "LeaseRevoke"},
	"/etcdserverpb.Lease/LeaseKeepAlive":  {voters, NeedsQuorum, Reads, PerMessage, InSteps, "lease-keepalive"},
	"/etcdserverpb.Lease/LeaseTimeToLive": {voters, NeedsQuorum, Reads, PerMessage, Forward, ""},
	"/etcdserverpb.Lease/LeaseLeases":     {voters, NeedsCatchUp, Reads, PerMessage, Forward, ""},

	"/v3lockpb.Lock/Lock":             {voters, NeedsQuorum, Grows, PerOperation, InSteps, ""},
	"/v3lockpb.Lock/Unlock":           {voters, NeedsQuorum, Frees, PerOperation, InSteps, ""},
	"/v3electionpb.Election/Campaign": {voters, NeedsQuorum, Grows, PerOperation, InSteps, ""},
	"/v3electionpb.Election/Proclaim": {voters, NeedsQuorum, Grows, PerOperation, InSteps, ""},
	"/v3electionpb.Election/Leader":   {voters, NeedsQuorum, Reads, PerOperation, InSteps, ""},
	"/v3electionpb.Election/Observe":  {voters, NeedsQuorum, Reads, PerOperation, InSteps, ""},
	"/v3electionpb.Election/Resign":   {voters, NeedsQuorum, Frees, PerOperation, InSteps, ""},

	"/etcdserverpb.Cluster/MemberList":    {voters, needsByRequest, Reads, AnyUser, Forward, ""},
	"/etcdserverpb.Cluster/MemberAdd":     {voters, NeedsQuorum, Administers, Admin, Forward, ""},
	"/etcdserverpb.Cluster/MemberRemove":  {voters, NeedsQuorum, Administers, Admin, Forward, ""},
	"/etcdserverpb.Cluster/MemberUpdate":  {voters, NeedsQuorum, Administers, Admin, Forward, ""},
	"/etcdserverpb.Cluster/MemberPromote": {voters, NeedsQuorum, Administers, Admin, Forward, ""},

	"/etcdserverpb.Maintenance/Status":     {AnyMember, NeedsLocalView, Reads, AnyUser, Forward, ""},
	"/etcdserverpb.Maintenance/MoveLeader": {voters, NeedsLeadership, Administers, Admin, Local, ""},
	"/etcdserverpb.Maintenance/Defragment": {voters, NeedsNothing, Reads, Admin, Local, ""},
	"/etcdserverpb.Maintenance/Alarm":      {voters, NeedsQuorum, Administers, PerMessage, Forward, "Alarm"},
	"/etcdserverpb.Maintenance/Downgrade":  {voters, NeedsQuorum, Administers, Admin, Forward, ""},
	"/etcdserverpb.Maintenance/Hash":       {voters, NeedsCatchUp, Reads, Admin, Local, ""},
	"/etcdserverpb.Maintenance/HashKV":     {voters, NeedsCatchUp, Reads, Admin, Local, ""},
	// Snapshot is linearizable if there is a quorum.
	"/etcdserverpb.Maintenance/Snapshot": {AnyMember, needsByRequest, Reads, Admin, Local, ""},

	"/etcdserverpb.Auth/AuthStatus":           {voters, NeedsQuorum, Reads, Anyone, Forward, ""},
	"/etcdserverpb.Auth/AuthEnable":           {voters, NeedsProposal, Administers, Admin, Forward, ""},
	"/etcdserverpb.Auth/AuthDisable":          {voters, NeedsProposal, Administers, Admin, Forward, ""},
	"/etcdserverpb.Auth/Authenticate":         {AnyMember, NeedsQuorum, Reads, Anyone, Forward, ""},
	"/etcdserverpb.Auth/UserAdd":              {voters, NeedsProposal, Administers, Admin, Forward, ""},
	"/etcdserverpb.Auth/UserGet":              {voters, NeedsQuorum, Reads, PerMessage, Forward, ""},
	"/etcdserverpb.Auth/UserList":             {voters, NeedsQuorum, Reads, Admin, Forward, ""},
	"/etcdserverpb.Auth/UserDelete":           {voters, NeedsProposal, Administers, Admin, Forward, ""},
	"/etcdserverpb.Auth/UserChangePassword":   {voters, NeedsProposal, Administers, Admin, Forward, ""},
	"/etcdserverpb.Auth/UserGrantRole":        {voters, NeedsProposal, Administers, Admin, Forward, ""},
	"/etcdserverpb.Auth/UserRevokeRole":       {voters, NeedsProposal, Administers, Admin, Forward, ""},
	"/etcdserverpb.Auth/RoleAdd":              {voters, NeedsProposal, Administers, Admin, Forward, ""},
	"/etcdserverpb.Auth/RoleGet":              {voters, NeedsQuorum, Reads, PerMessage, Forward, ""},
	"/etcdserverpb.Auth/RoleList":             {voters, NeedsQuorum, Reads, Admin, Forward, ""},
	"/etcdserverpb.Auth/RoleDelete":           {voters, NeedsProposal, Administers, Admin, Forward, ""},
	"/etcdserverpb.Auth/RoleGrantPermission":  {voters, NeedsProposal, Administers, Admin, Forward, ""},
	"/etcdserverpb.Auth/RoleRevokePermission": {voters, NeedsProposal, Administers, Admin, Forward, ""},

	"/balsa.usage.Usage/Space":    {AnyMember, needsByRequest, Reads, Admin, Local, ""}, // always serializable
	"/balsa.usage.Usage/Requests": {AnyMember, NeedsNothing, Reads, Admin, Local, ""},
	"/balsa.usage.Usage/Members":  {AnyMember, NeedsNothing, Reads, ExistingUser, Local, ""},

	"/balsa.usage.Recorder/Record": {AnyMember, NeedsCatchUp, Reads, Admin, Local, ""},

	"/balsa.Diagnosis/Diagnose": {AnyMember, NeedsNothing, Reads, ExistingUser, Local, ""},
	"/balsa.Diagnosis/Survey":   {AnyMember, NeedsNothing, Reads, ExistingUser, Local, ""},
	"/balsa.Diagnosis/Quorum":   {AnyMember, NeedsNothing, Reads, Anyone, Local, ""},
	"/balsa.Diagnosis/Outage":   {AnyMember, NeedsNothing, Reads, Anyone, Local, ""},
	"/balsa.Diagnosis/Debug":    {AnyMember, NeedsCatchUp, Reads, Admin, Local, ""}, // as RecordMethod
	"/balsa.History/Get":        {AnyMember, NeedsNothing, Reads, ExistingUser, Local, ""},

	"/balsa.Revisions/Times": {voters, NeedsQuorum, Reads, ExistingUser, Forward, ""},
	"/balsa.Backup/Now":      {voters, NeedsQuorum, Reads, Admin, Forward, ""},

	"/grpc.health.v1.Health/Check": {AnyMember, NeedsNothing, Reads, Anyone, Local, ""},
	"/grpc.health.v1.Health/List":  {AnyMember, NeedsNothing, Reads, Anyone, Local, ""},
	"/grpc.health.v1.Health/Watch": {AnyMember, NeedsNothing, Reads, Anyone, Local, ""},
}

// ServedByLearner reports whether a learner serves the request.
func (m *Method) ServedByLearner(request any) bool {
	r, isRange := request.(*pb.RangeRequest)
	return m.ServedBy == AnyMember || m.ServedBy == anyIfSerializable && isRange && r.Serializable
}

// Classes has the methods that are not grpcmem.Short.
var Classes = map[string]grpcmem.Class{
	pb.Watch_Watch_FullMethodName:     grpcmem.Long,
	"/v3lockpb.Lock/Lock":             grpcmem.Long,
	"/v3electionpb.Election/Campaign": grpcmem.Long,
	"/v3electionpb.Election/Observe":  grpcmem.Long,
	"/grpc.health.v1.Health/Watch":    grpcmem.Long,

	pb.Lease_LeaseKeepAlive_FullMethodName: grpcmem.Vital,
	"/grpc.health.v1.Health/Check":         grpcmem.Vital,
}

// IsLoad reports whether a call counts as a client's request. The calls of monitoring and administration do not.
func IsLoad(method string) bool {
	for _, prefix := range [...]string{"/etcdserverpb.KV/", "/etcdserverpb.Lease/", "/etcdserverpb.Watch/", "/v3"} {
		if strings.HasPrefix(method, prefix) {
			return true
		}
	}
	return false
}

// MayWrite reports whether a method exists, and can change something.
func MayWrite(method string) bool {
	m := Methods[method]
	return m != nil && m.Effect != Reads
}

func (m *Method) IsReadOnly(request any) bool {
	r, isTxn := request.(*pb.TxnRequest)
	return m.Effect == Reads || isTxn && IsReadOnlyTxn(r)
}

func IsReadOnlyTxn(r *pb.TxnRequest) bool {
	for _, branch := range [][]*pb.RequestOp{r.Success, r.Failure} {
		for _, o := range branch {
			if nested := o.GetRequestTxn(); o.GetRequestRange() == nil && (nested == nil || !IsReadOnlyTxn(nested)) {
				return false
			}
		}
	}
	return true
}

// RecordMethod has NeedsCatchUp, because a member that has just started may not know yet that authentication is on.
const RecordMethod = "/balsa.usage.Recorder/Record"

// BackupMethod changes nothing in the cluster, but each call takes a backup.
const BackupMethod = "/balsa.Backup/Now"

// LargeReads are the methods that are shed first.
var LargeReads = map[string]bool{
	pb.KV_Range_FullMethodName: true, pb.KV_RangeStream_FullMethodName: true,
	pb.Maintenance_Snapshot_FullMethodName: true, pb.Lease_LeaseLeases_FullMethodName: true,
}
