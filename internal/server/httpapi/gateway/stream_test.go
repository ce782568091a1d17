package gateway

import (
	"context"
	"testing"

	"google.golang.org/grpc"
)

type halfCloses struct {
	grpc.ClientStream
	count int
}

func (h *halfCloses) CloseSend() error { h.count++; return nil }

func TestCanceledStreamIsNotHalfClosed(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	inner := &halfCloses{}
	s := cancelableStream{inner, ctx}
	if err := s.CloseSend(); err != nil || inner.count != 1 {
		t.Errorf("at the end of a body: %d half-closes, %v", inner.count, err)
	}
	cancel()
	if err := s.CloseSend(); err != nil || inner.count != 1 {
		t.Errorf("after a rejection: %d half-closes, %v", inner.count, err)
	}
}
