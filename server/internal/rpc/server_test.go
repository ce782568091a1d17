package rpc

import (
	"testing"

	"google.golang.org/grpc/encoding"
)

// TestGzipIsRegistered: a test that sends compressed calls registers gzip itself, so it cannot notice a missing import.
func TestGzipIsRegistered(t *testing.T) {
	if encoding.GetCompressor("gzip") == nil {
		t.Error("gzip is not registered, so compressed calls are rejected")
	}
}
