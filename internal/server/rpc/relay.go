package rpc

import (
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
)

var errNotRelayable = status.Error(codes.InvalidArgument,
	"balsa: this request is not relayed to another member: send it to that member's client port")

// relayToMember has another member serve a call, for a client that cannot reach that member's client port. Both members
// authorize the client.
func (s *Interceptor) relayToMember(call *unaryCall, hexID string) (any, error) {
	if !rpcinfo.IsRelayable(call.method, call.request) {
		return nil, errNotRelayable
	}
	if err := s.admitRelayed(call); err != nil {
		return nil, err
	}
	members := s.node.Status().Members
	i := slices.IndexFunc(members, func(m node.Member) bool { return m.ID.Hex() == hexID })
	if i < 0 {
		return nil, rpctypes.ErrGRPCMemberNotFound
	}
	call.WasForwarded = true
	reply := s.forwarder.Relay(call, s.peers, members[i].ID, call.method, call.request)
	if reply.Err != nil {
		return nil, reply.Err
	}
	grpc.SetHeader(call, reply.Header)
	return &reply.Raw, nil
}

// admitRelayed checks the client's permission and limits. The other member's check would not do: if that member is
// degraded, it may not know that authentication is on.
func (s *Interceptor) admitRelayed(call *unaryCall) (err error) {
	m := call.counted.Method
	if route := s.routing.Route(); route != nil {
		if err := s.confirmPermission(call, m, route); err != nil {
			return err
		}
	}
	call.Identity, err = s.access.Authorize(call.Context, m, call.request, nil)
	if err != nil {
		return err
	}
	return s.admitUnary(call)
}
