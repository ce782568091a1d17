package etcddata

import (
	"encoding/base64"
	"errors"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// userLog is a log of requests about users, after which authentication is on, and ann may write [a, c).
func userLog() []*pb.InternalRaftRequest {
	hash := base64.StdEncoding.EncodeToString([]byte("#"))
	return []*pb.InternalRaftRequest{
		{AuthUserAdd: &pb.AuthUserAddRequest{Name: "root", HashedPassword: hash}},
		{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"}},
		{AuthRoleAdd: &pb.AuthRoleAddRequest{Name: "r"}},
		{AuthRoleGrantPermission: &pb.AuthRoleGrantPermissionRequest{Name: "r", Perm: &authpb.Permission{
			PermType: authpb.Permission_WRITE, Key: []byte("a"), RangeEnd: []byte("c")}}},
		{AuthUserAdd: &pb.AuthUserAddRequest{Name: "ann", Options: &authpb.UserAddOptions{NoPassword: true}}},
		{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: "ann", Role: "r"}}, // revision 7
		{AuthEnable: &pb.AuthEnableRequest{}},
	}
}

func byUser(q *pb.InternalRaftRequest, name string, revision uint64) *pb.InternalRaftRequest {
	q.Header = &pb.RequestHeader{Username: name, AuthRevision: revision}
	return q
}

// TestReplayWithUsers: a request that etcd denied to a user is not applied here either.
func TestReplayWithUsers(t *testing.T) {
	grant := &pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: 1, TTL: 60}}
	revoke := &pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: 1}}
	leased := byUser(&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("b"), Lease: 1}}, "ann", 7)
	for name, c := range map[string]struct {
		then []*pb.InternalRaftRequest
		want int64
	}{
		"allowed":            {[]*pb.InternalRaftRequest{byUser(putOf("b"), "ann", 7)}, 2},
		"denied":             {[]*pb.InternalRaftRequest{byUser(putOf("c"), "ann", 7)}, 1},
		"root":               {[]*pb.InternalRaftRequest{byUser(putOf("c"), "root", 7)}, 2},
		"root, too long ago": {[]*pb.InternalRaftRequest{byUser(putOf("c"), "root", 6)}, 1},
		"nobody":             {[]*pb.InternalRaftRequest{putOf("b")}, 1},
		"lease":              {[]*pb.InternalRaftRequest{grant, leased}, 2},
		"revoke without key": {[]*pb.InternalRaftRequest{grant, revoke, leased}, 1},
		"revoke with a key":  {[]*pb.InternalRaftRequest{grant, leased, revoke}, 2},
		"rights taken away": {[]*pb.InternalRaftRequest{
			byUser(&pb.InternalRaftRequest{AuthRoleDelete: &pb.AuthRoleDeleteRequest{Role: "r"}}, "root", 2),
			byUser(putOf("b"), "ann", 8)}, 1},
		"authentication off": {[]*pb.InternalRaftRequest{
			byUser(&pb.InternalRaftRequest{AuthDisable: &pb.AuthDisableRequest{}}, "root", 7), putOf("x")}, 2},
		"not off for ann": {[]*pb.InternalRaftRequest{
			byUser(&pb.InternalRaftRequest{AuthDisable: &pb.AuthDisableRequest{}}, "ann", 7), putOf("x")}, 1},
	} {
		if got, err := replayed(t, append(userLog(), c.then...)...); got != c.want || err != nil {
			t.Errorf("%s: revision %d, %v, want %d", name, got, err, c.want)
		}
	}
	old := &pb.InternalRaftRequest{AuthUserAdd: &pb.AuthUserAddRequest{Name: "eve", Password: "in the clear"}}
	if _, err := replayed(t, old); !errors.Is(err, errPassword) {
		t.Errorf("a password of etcd 3.4: %v", err)
	}
}
