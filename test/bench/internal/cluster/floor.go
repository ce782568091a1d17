package cluster

import (
	"context"
	"crypto/tls"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

// FloorCommand is the first argument of a process that serves floorKV.
const FloorCommand = "floor-member"

// floorKV is the baseline for a server of the etcd API. It responds at once and stores nothing, so its figures are the
// cost of gRPC and of the clients.
type floorKV struct {
	pb.UnimplementedKVServer
	value []byte // of every key
}

var floorHeader = &pb.ResponseHeader{ClusterId: 1, MemberId: 1, Revision: 7, RaftTerm: 2}

func (floorKV) Put(context.Context, *pb.PutRequest) (*pb.PutResponse, error) {
	return &pb.PutResponse{Header: floorHeader}, nil
}

func (f floorKV) Range(_ context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	kv := &mvccpb.KeyValue{Key: r.Key, Value: f.value, CreateRevision: 7, ModRevision: 7, Version: 1}
	return &pb.RangeResponse{Header: floorHeader, Kvs: []*mvccpb.KeyValue{kv}, Count: 1}, nil
}

func (floorKV) Txn(context.Context, *pb.TxnRequest) (*pb.TxnResponse, error) {
	put := &pb.ResponseOp{Response: &pb.ResponseOp_ResponsePut{ResponsePut: &pb.PutResponse{Header: floorHeader}}}
	return &pb.TxnResponse{Header: floorHeader, Succeeded: true, Responses: []*pb.ResponseOp{put}}, nil
}

// Floor runs this binary as a member whose values have the given size.
func Floor(size int) (Server, error) {
	program, err := os.Executable()
	s := Server{Name: "floor", Program: program, Command: FloorCommand, IsFloor: true}
	return s.With("--size", strconv.Itoa(size)), err
}

// ServeFloor serves until ctx ends. args are those of a real member, and it ignores most of them.
func ServeFloor(ctx context.Context, args []string) error {
	value := func(flag string) string {
		if i := slices.Index(args, flag); i >= 0 && i+1 < len(args) {
			return args[i+1]
		}
		return ""
	}
	size, err := strconv.Atoi(value("--size"))
	if err != nil {
		return err
	}
	options := []grpc.ServerOption{
		grpc.NumStreamWorkers(256), grpc.StaticStreamWindowSize(mib), grpc.StaticConnWindowSize(mib),
	}
	scheme, address, _ := strings.Cut(value("--listen-client-urls"), "://")
	if scheme == "https" {
		pair, err := tls.LoadX509KeyPair(value("--cert-file"), value("--key-file"))
		if err != nil {
			return err
		}
		options = append(options, grpc.Creds(credentials.NewServerTLSFromCert(&pair)))
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	s := grpc.NewServer(options...)
	pb.RegisterKVServer(s, floorKV{value: make([]byte, size)})
	defer context.AfterFunc(ctx, s.Stop)()
	return s.Serve(l)
}
