package transport

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// TestBitFlipInFrame: a flipped bit in an entry's data still decodes, so only the checksum keeps it out of the log.
func TestBitFlipInFrame(t *testing.T) {
	frame := frameOf(entries(1, 100))
	for i := frameHeadBytes; i < len(frame); i++ {
		flipped := bytes.Clone(frame)
		flipped[i] ^= 1
		if _, err := decodeFrame(nil, flipped, true); !errors.Is(err, wire.ErrMalformed) {
			t.Fatalf("a flip in byte %d: got %v, want ErrMalformed", i, err)
		}
	}
}

// TestStreamWithAnotherMembersCertificate: a certificate of the cluster authenticates only the member that it names.
func TestStreamWithAnotherMembersCertificate(t *testing.T) {
	ca := testcerts.NewCA(t)
	_, impostor := secure2(t, requireMemberName(secured(t, ca, "n1")), secured(t, ca, "n3"))
	if _, err := impostor.Dial(t.Context(), 1); err == nil || !strings.Contains(err.Error(), "not valid for member 2") {
		t.Fatalf("got %v, want a rejected certificate", err)
	}
}
