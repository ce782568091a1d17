package audit

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/concurrencypb"
)

// describeRequest adds the keys and names of a request to e, and no secrets. A lease ID is a secret, because it is
// enough to revoke the lease.
func describeRequest(e *Entry, request, response any) {
	switch r := request.(type) {
	case *pb.RangeRequest:
		e.Range = Range{Key: r.Key, End: r.RangeEnd}
	case *pb.PutRequest:
		e.Key = r.Key
	case *pb.DeleteRangeRequest:
		e.Range = Range{Key: r.Key, End: r.RangeEnd}
	case *pb.TxnRequest:
		resp, _ := response.(*pb.TxnResponse)
		e.Operations = addOperations(nil, r, resp)
	case *concurrencypb.LockRequest:
		e.Key = r.Name
	case *concurrencypb.CampaignRequest:
		e.Key = r.Name
	case *concurrencypb.UnlockRequest, *concurrencypb.ProclaimRequest, *concurrencypb.ResignRequest:
		// Only a call that was rejected before its handler keeps this key: see noteQueueKey.
		e.Key = QueueKeyOf(r)
		if name, _, ok := SplitLockKey(e.Key); ok {
			e.Key = name
		}
	case *concurrencypb.LeaderRequest:
		e.Key = r.Name
	default:
		describeChange(e, request, response)
	}
}

// describeChange adds the user, role or member that a request changes.
func describeChange(e *Entry, request, response any) {
	switch r := request.(type) {
	case *pb.AuthenticateRequest:
		e.About = r.Name
	case *pb.AuthUserAddRequest:
		e.About = r.Name
	case *pb.AuthUserGetRequest:
		e.About = r.Name
	case *pb.AuthUserDeleteRequest:
		e.About = r.Name
	case *pb.AuthUserChangePasswordRequest:
		e.About = r.Name
	case *pb.AuthUserGrantRoleRequest:
		e.About, e.Role = r.User, r.Role
	case *pb.AuthUserRevokeRoleRequest:
		e.About, e.Role = r.Name, r.Role
	case *pb.AuthRoleAddRequest:
		e.Role = r.Name
	case *pb.AuthRoleGetRequest:
		e.Role = r.Role
	case *pb.AuthRoleDeleteRequest:
		e.Role = r.Role
	case *pb.AuthRoleGrantPermissionRequest:
		e.Role, e.Permission = r.Name, r.Perm.GetPermType().String()
		e.Range = Range{Key: r.Perm.GetKey(), End: r.Perm.GetRangeEnd()}
	case *pb.AuthRoleRevokePermissionRequest:
		e.Role, e.Range = r.Role, Range{Key: r.Key, End: r.RangeEnd}
	case *pb.MemberAddRequest:
		if added, _ := response.(*pb.MemberAddResponse); added.GetMember() != nil {
			e.About = etcdapi.HexID(added.Member.ID)
		}
	case *pb.MemberRemoveRequest:
		e.About = etcdapi.HexID(r.ID)
	case *pb.MemberUpdateRequest:
		e.About = etcdapi.HexID(r.ID)
	case *pb.MemberPromoteRequest:
		e.About = etcdapi.HexID(r.ID)
	case *pb.MoveLeaderRequest:
		e.About = etcdapi.HexID(r.TargetID)
	}
}

// votersBytesMax keeps a client's metadata from inflating the log. It is enough for 64 IDs.
const votersBytesMax = 64 * 17

// describeVoters adds the new voters of a switchover, which are not in its request.
func describeVoters(ctx context.Context, e *Entry, request any) {
	if _, ok := request.(*pb.MemberUpdateRequest); !ok {
		return
	}
	if list, ok := etcdapi.RequestedVoters(ctx); ok {
		e.About = "voters=" + list[:min(len(list), votersBytesMax)]
	}
}

// addOperations appends a transaction's compares and the operations of the branch that was taken, or of both
// branches if it was rejected.
func addOperations(all []Operation, r *pb.TxnRequest, resp *pb.TxnResponse) []Operation {
	for _, c := range r.Compare {
		all = append(all, Operation{Name: "compare", Range: Range{Key: c.GetKey(), End: c.GetRangeEnd()}})
	}
	for i, branch := range [][]*pb.RequestOp{r.Success, r.Failure} {
		if resp != nil && resp.Succeeded != (i == 0) {
			continue
		}
		for j, op := range branch {
			all = appendOperation(all, op, resp, j)
		}
	}
	return all
}

func appendOperation(all []Operation, op *pb.RequestOp, resp *pb.TxnResponse, i int) []Operation {
	o := Operation{}
	switch op := op.GetRequest().(type) {
	case *pb.RequestOp_RequestRange:
		o.Name, o.Key, o.End = "range", op.RequestRange.GetKey(), op.RequestRange.GetRangeEnd()
	case *pb.RequestOp_RequestPut:
		o.Name, o.Key = "put", op.RequestPut.GetKey()
	case *pb.RequestOp_RequestDeleteRange:
		o.Name, o.Key, o.End = "delete", op.RequestDeleteRange.GetKey(), op.RequestDeleteRange.GetRangeEnd()
	case *pb.RequestOp_RequestTxn:
		var inner *pb.TxnResponse
		if i < len(resp.GetResponses()) {
			inner = resp.Responses[i].GetResponseTxn()
		}
		if op.RequestTxn == nil {
			return all
		}
		return addOperations(all, op.RequestTxn, inner)
	default:
		return all
	}
	return append(all, o)
}

// KeyOf returns the key that the entry of a request has without a Note.
func KeyOf(request any) []byte {
	var e Entry
	describeRequest(&e, request, nil)
	return e.Key
}
