package etcdapi

import (
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// TestMemoryLimitError: clients and other members get an ordinary status, with the text that releases look for.
func TestMemoryLimitError(t *testing.T) {
	err := MemoryLimitError(" of %d MB", 5)
	plain := status.Error(codes.ResourceExhausted, "balsa: memory limit of 5 MB")
	sent := status.Convert(err)
	if err.Error() != plain.Error() || sent.Err().Error() != plain.Error() {
		t.Errorf("got %q, sent as %q, want %q", err, sent.Err(), plain)
	}
	if got := FromCancelReason(sent.Message()); got != ErrMemoryLimit {
		t.Errorf("as the reason of a canceled watch: got %v", got)
	}
	if !IsMemoryError(err) || !IsMemoryError(ClientError(err)) {
		t.Error("IsMemoryError does not match the error")
	}
}
