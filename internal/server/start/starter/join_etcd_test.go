package starter

import (
	"context"
	"net"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// otherEtcd is a server that is not Balsa.
type otherEtcd struct {
	pb.UnimplementedClusterServer
	t *testing.T
}

func (o otherEtcd) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	members := []*pb.Member{{ID: 1, Name: "e", PeerURLs: []string{"http://e:1"}}}
	return &pb.MemberListResponse{Header: &pb.ResponseHeader{ClusterId: 7}, Members: members}, nil
}

func (o otherEtcd) MemberAdd(context.Context, *pb.MemberAddRequest) (*pb.MemberAddResponse, error) {
	o.t.Error("a member is added to etcd")
	return &pb.MemberAddResponse{}, nil
}

// TestJoinEtcd: etcd would wait for a member that it cannot talk to.
func TestJoinEtcd(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer()
	pb.RegisterClusterServer(s, otherEtcd{t: t})
	go s.Serve(l)
	defer s.Stop()
	c := loopbackConfig(t, "n1")
	c.JoinEndpoints = []string{l.Addr().String()}
	expectError(t, c, exitInvalid, "is an etcd cluster")
}
