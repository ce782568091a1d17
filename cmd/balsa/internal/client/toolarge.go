package client

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// An oversized request is rejected in one of two ways. Usually the server rejects it, and puts the limit in the
// trailer. If it is far too large, gRPC rejects it at its own, slightly higher limit. The user gets the same advice in
// both cases.

// grpcOverheadBytes is the margin by which gRPC's message limit exceeds the request limit, in both Balsa and etcd.
const grpcOverheadBytes = 512 << 10

type tooLargeError struct{ error }

// GRPCStatus lets package status find the status in the error.
func (e tooLargeError) GRPCStatus() *status.Status { return status.Convert(e.error) }

// IsTooLarge reports whether a call on a connection from Dial failed because the request was oversized.
func IsTooLarge(err error) bool {
	return errors.As(err, new(tooLargeError))
}

// explainTooLarge is a unary interceptor that adds advice to the error for an oversized request.
func explainTooLarge(ctx context.Context, method string, request, response any, conn *grpc.ClientConn,
	invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	var trailer metadata.MD
	err := invoke(ctx, method, request, response, conn, append(options, grpc.Trailer(&trailer))...)
	if err == nil {
		return nil
	}
	s, reason := status.Convert(err), ""
	if size, limit, ok := exceededGRPCLimit(err); ok {
		reason = fmt.Sprintf(etcdapi.TooLarge, strconv.Itoa(size), strconv.Itoa(limit-grpcOverheadBytes))
	} else if etcdapi.IsError(err, rpctypes.ErrGRPCRequestTooLarge) {
		reason = strings.Join(trailer.Get(etcdapi.MetadataReason), "; ") // etcd gives no reason
	} else {
		return err
	}
	text := strings.TrimSuffix(s.Message()+": the request is too large: "+reason, ": ")
	text += ". Send a smaller request, or restart the servers with a larger --max-request-bytes"
	return tooLargeError{status.Error(s.Code(), text)}
}
