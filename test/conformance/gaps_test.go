package conformance

import (
	"context"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// The parts of etcd's API that Balsa does not implement yet. If you add one, remove it from its list, and compare it
// with etcd.
var (
	missingMethods, missingPages []string
)

// has reports whether Balsa implements a method. Tests of a missing method are skipped until it is removed from the
// list, which TestMissing requires as soon as the method is implemented.
func has(method string) bool { return *etcdTwice || !slices.Contains(missingMethods, method) }

// leaseMethods are the methods of the Lease service.
var leaseMethods = []string{"Lease/LeaseGrant", "Lease/LeaseRevoke", "Lease/LeaseKeepAlive", "Lease/LeaseTimeToLive",
	"Lease/LeaseLeases"}

// needs skips a test if Balsa does not implement one of the methods.
func needs(t testing.TB, methods ...string) {
	t.Helper()
	for _, method := range methods {
		if !has(method) {
			t.Skipf("Balsa has no %s yet", method)
		}
	}
}

// methods maps the verbs in cases to the methods that they call.
var methods = map[string]string{
	"range": "KV/Range", "put": "KV/Put", "delete": "KV/DeleteRange", "txn": "KV/Txn", "compact": "KV/Compact",
	"watch": "Watch/Watch",
	"grant": "Lease/LeaseGrant", "revoke": "Lease/LeaseRevoke", "keepalive": "Lease/LeaseKeepAlive",
	"timetolive": "Lease/LeaseTimeToLive", "leases": "Lease/LeaseLeases",
	"alarm": "Maintenance/Alarm",
}

// comparedMethods are the methods that the other tests use.
var comparedMethods = []string{
	"KV/Range", "KV/RangeStream", "KV/Put", "KV/DeleteRange", "KV/Txn", "KV/Compact", "Watch/Watch",
	"Lease/LeaseGrant", "Lease/LeaseRevoke", "Lease/LeaseKeepAlive", "Lease/LeaseTimeToLive", "Lease/LeaseLeases",
	"Maintenance/Status", "Maintenance/Alarm", "Maintenance/MoveLeader", "Maintenance/HashKV", "Maintenance/Snapshot",
	"Maintenance/Defragment", "Maintenance/Hash", "Maintenance/Downgrade",
	"Auth/AuthEnable", "Auth/AuthDisable", "Auth/AuthStatus", "Auth/Authenticate", "Auth/UserAdd", "Auth/RoleAdd",
	"Auth/UserGet", "Auth/UserList", "Auth/UserDelete", "Auth/UserChangePassword", "Auth/UserGrantRole",
	"Auth/UserRevokeRole",
	"Auth/RoleGet", "Auth/RoleList", "Auth/RoleDelete", "Auth/RoleGrantPermission", "Auth/RoleRevokePermission",
	"Cluster/MemberList", "Cluster/MemberAdd", "Cluster/MemberRemove", "Cluster/MemberUpdate", "Cluster/MemberPromote",
}

// TestMissing checks that the lists are accurate, and that a missing method fails at once.
func TestMissing(t *testing.T) {
	services := pb.File_rpc_proto.Services()
	var known []string
	for i := range services.Len() {
		methods := services.Get(i).Methods()
		for j := range methods.Len() {
			method := methods.Get(j)
			name := string(services.Get(i).Name()) + "/" + string(method.Name())
			known = append(known, name)
			if slices.Contains(comparedMethods, name) {
				continue
			}
			if !slices.Contains(missingMethods, name) {
				t.Errorf("%s is on no list", name)
			}
			if code := callEmpty(t, balsa(t).members[0], method); code != codes.Unimplemented {
				t.Errorf("%s is listed as missing, but returns %v", name, code)
			}
		}
	}
	for _, name := range slices.Concat(missingMethods, comparedMethods) {
		if !slices.Contains(known, name) {
			t.Errorf("etcd has no %s", name)
		}
	}
	for _, path := range missingPages {
		if want := fetch(t, etcd(t).members[0].endpoint, path); want.status != 200 {
			t.Errorf("etcd's %s is %v", path, want)
		}
		if got := fetch(t, balsa(t).members[0].endpoint, path); got.status != 404 {
			t.Errorf("%s is listed as missing, but returns %v", path, got)
		}
	}
}

// callEmpty calls a method with an empty request, and returns the status code.
func callEmpty(t *testing.T, m *member, method protoreflect.MethodDescriptor) codes.Code {
	t.Helper()
	message := func(d protoreflect.MessageDescriptor) any {
		kind, err := protoregistry.GlobalTypes.FindMessageByName(d.FullName())
		if err != nil {
			t.Fatal(err)
		}
		return kind.New().Interface()
	}
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	path := "/" + string(method.Parent().FullName()) + "/" + string(method.Name())
	description := &grpc.StreamDesc{ClientStreams: method.IsStreamingClient(),
		ServerStreams: method.IsStreamingServer()}
	stream, err := m.conn.NewStream(ctx, description, path)
	if err != nil {
		return status.Code(err)
	}
	// Sending fails on a stream that the server has closed. Receiving then returns the reason.
	_ = stream.SendMsg(message(method.Input()))
	if !description.ClientStreams {
		_ = stream.CloseSend()
	}
	return status.Code(stream.RecvMsg(message(method.Output())))
}
