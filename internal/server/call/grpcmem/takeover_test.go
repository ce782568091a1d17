package grpcmem

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"google.golang.org/grpc"
)

// foreignStream is the stream of a grpc-go without WriteStatus.
type foreignStream struct{ grpc.ServerStream }

func (foreignStream) Context() context.Context { return context.Background() }

func TestUnsupportedTakeoverWarnsOnce(t *testing.T) {
	var log strings.Builder
	conn := &Conn{meter: &Meter{Logger: slog.New(slog.NewTextHandler(&log, nil))}}
	for range 2 {
		call := &Call{conn: conn}
		call.AllowTakeover(nil)
		call.TakeOver(foreignStream{}, func() error { return nil })
		if !call.Claim() {
			t.Error("the handler has lost its call")
		}
	}
	if strings.Count(log.String(), "grpc-version="+grpc.Version) != 1 {
		t.Errorf("want one warning, got %q", &log)
	}
}
