package dial

import (
	"context"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

const (
	// MetadataMember in a request is the hexadecimal ID of the member that is to serve it. Another member relays the
	// request over the peer port. etcd, and Balsa 0.6.0 or older, ignore the key and serve the request themselves.
	MetadataMember = "balsa-member"
	// MetadataIncarnations in the header of Status and AuthStatus has the IDs of the members' data directories. Unlike
	// the cluster ID, they differ between clusters with equal settings. A server that sends the key knows
	// MetadataMember.
	MetadataIncarnations = "balsa-incarnations"
)

// ToMember returns an interceptor that adds MetadataMember to all unary requests but logins.
func ToMember(id uint64) grpc.DialOption {
	return grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, request, response any,
		conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
		if method != pb.Auth_Authenticate_FullMethodName {
			ctx = metadata.AppendToOutgoingContext(ctx, MetadataMember, strconv.FormatUint(id, 16))
		}
		return invoke(ctx, method, request, response, conn, options...)
	})
}
