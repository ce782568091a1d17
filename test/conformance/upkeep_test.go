package conformance

import (
	"context"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// invoke calls a service method by name. It returns the outcome with cluster-specific fields masked.
func (m *member) invoke(t *testing.T, method string, request proto.Message) outcome {
	t.Helper()
	service, name, _ := strings.Cut(method, "/")
	output := pb.File_rpc_proto.Services().ByName(protoreflect.Name(service)).Methods().ByName(protoreflect.Name(name)).
		Output()
	kind, err := protoregistry.GlobalTypes.FindMessageByName(output.FullName())
	if err != nil {
		t.Fatal(err)
	}
	response := kind.New().Interface()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	if err := m.conn.Invoke(ctx, "/etcdserverpb."+method, proto.Clone(request), response); err != nil {
		return failure(err)
	}
	if _, ok := response.(interface{ GetHeader() *pb.ResponseHeader }); ok {
		maskHeader(response)
	}
	if h, ok := response.(*pb.HashResponse); ok {
		h.Hash = 1
	}
	return outcome{response: response}
}

// TestUpkeep compares requests that operators and clients send to a new cluster: auth calls while authentication is
// disabled, and downgrades that etcd rejects or cancels. Balsa rejects the others too.
func TestUpkeep(t *testing.T) {
	etcd := startSingle(t, "etcd-upkeep", etcdServer()...).members[0]
	balsa := startSingle(t, "balsa-upkeep", balsaServer()...).members[0]
	validate := &pb.DowngradeRequest{Version: "3.6"}
	// The real etcd determines its cluster version only after it has started serving.
	end := time.Now().Add(waitTimeout)
	for etcd.invoke(t, "Maintenance/Downgrade", validate).response == nil {
		if time.Now().After(end) {
			t.Fatalf("etcd: %s", etcd.invoke(t, "Maintenance/Downgrade", validate))
		}
		time.Sleep(50 * time.Millisecond)
	}
	key := []byte("a")
	for _, call := range []struct {
		method  string
		request proto.Message
	}{
		{"Auth/AuthStatus", &pb.AuthStatusRequest{}},
		{"Auth/Authenticate", &pb.AuthenticateRequest{Name: "root", Password: "x"}},
		{"Auth/Authenticate", &pb.AuthenticateRequest{}},
		{"Auth/AuthDisable", &pb.AuthDisableRequest{}},
		{"Auth/AuthStatus", &pb.AuthStatusRequest{}},
		{"Auth/UserList", &pb.AuthUserListRequest{}},
		{"Auth/UserGet", &pb.AuthUserGetRequest{Name: "root"}},
		{"Auth/UserDelete", &pb.AuthUserDeleteRequest{Name: "root"}},
		{"Auth/UserDelete", &pb.AuthUserDeleteRequest{Name: "u"}},
		{"Auth/UserChangePassword", &pb.AuthUserChangePasswordRequest{Name: "root", Password: "x"}},
		{"Auth/UserGrantRole", &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"}},
		{"Auth/UserRevokeRole", &pb.AuthUserRevokeRoleRequest{Name: "root", Role: "root"}},
		{"Auth/RoleList", &pb.AuthRoleListRequest{}},
		{"Auth/RoleGet", &pb.AuthRoleGetRequest{Role: "r"}},
		{"Auth/RoleDelete", &pb.AuthRoleDeleteRequest{Role: "r"}},
		{"Auth/RoleGrantPermission", &pb.AuthRoleGrantPermissionRequest{Name: "r"}},
		{"Auth/RoleGrantPermission", &pb.AuthRoleGrantPermissionRequest{Name: "r", Perm: &authpb.Permission{Key: key}}},
		{"Auth/RoleRevokePermission", &pb.AuthRoleRevokePermissionRequest{Role: "r", Key: key}},
		{"Maintenance/Defragment", &pb.DefragmentRequest{}},
		{"Maintenance/Hash", &pb.HashRequest{}},
		{"Maintenance/Downgrade", &pb.DowngradeRequest{Version: "3.5"}},
		{"Maintenance/Downgrade", &pb.DowngradeRequest{Version: "3.7"}},
		{"Maintenance/Downgrade", &pb.DowngradeRequest{Version: "3"}},
		{"Maintenance/Downgrade", &pb.DowngradeRequest{Version: "x"}},
		{"Maintenance/Downgrade", &pb.DowngradeRequest{}},
		{"Maintenance/Downgrade", &pb.DowngradeRequest{Action: pb.DowngradeRequest_CANCEL}},
		{"Maintenance/Downgrade", &pb.DowngradeRequest{Action: pb.DowngradeRequest_ENABLE, Version: "3.5"}},
	} {
		want, got := etcd.invoke(t, call.method, call.request), balsa.invoke(t, call.method, call.request)
		if !want.equal(got) {
			t.Errorf("%s %s:\netcd  %s\nBalsa %s", call.method, text(call.request), want, got)
		}
	}
}
