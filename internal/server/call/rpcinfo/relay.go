package rpcinfo

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
)

// relayable are the methods that a client may address to another member. None of them proposes a command.
var relayable = map[string]bool{
	"/etcdserverpb.KV/Range":               true,
	"/etcdserverpb.Cluster/MemberList":     true,
	"/etcdserverpb.Maintenance/Alarm":      true,
	"/etcdserverpb.Maintenance/Defragment": true,
	"/etcdserverpb.Maintenance/HashKV":     true,
	"/etcdserverpb.Maintenance/MoveLeader": true,
	"/etcdserverpb.Maintenance/Status":     true,
	"/balsa.usage.Usage/Requests":          true,
	"/balsa.Diagnosis/Survey":              true,
	"/balsa.Diagnosis/Debug":               true,
}

// RequestedMember returns the call's dial.MetadataMember, or "".
func RequestedMember(ctx context.Context) string { return lastOf(ctx, dial.MetadataMember) }

// IsRelayable reports whether a client may address a call to another member. request is nil if it is not known yet.
func IsRelayable(method string, request any) bool {
	alarm, isAlarm := request.(*pb.AlarmRequest)
	changesAlarm := isAlarm && alarm.Action != pb.AlarmRequest_GET
	return relayable[method] && !changesAlarm
}
