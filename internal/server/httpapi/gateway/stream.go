package gateway

import (
	"context"

	"google.golang.org/grpc"
)

// cancelableStream keeps a canceled call from ending as a success. The generated gateway half-closes its stream after
// any error of the request's body. The server could respond to that before the cancellation arrives, and the client
// would then not get its rejection.
type cancelableStream struct {
	grpc.ClientStream
	ctx context.Context
}

func (s cancelableStream) CloseSend() error {
	if s.ctx.Err() != nil {
		return nil
	}
	return s.ClientStream.CloseSend()
}
