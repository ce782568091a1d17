// Package access identifies the client of a call, and checks its permissions (Checker). It keeps the keys that sign
// tokens (Ring).
package access

import (
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
)

// Checker applies the users and roles of the local store. It is safe for concurrent use.
type Checker struct {
	*part.Base
	Reads   *reads.Barrier
	Tokens  *authn.Tokens
	Preview *LogPreview // may be nil

	peerHadAuth atomic.Bool // see awaitUsers; it outlasts the connection to that peer
}

// New returns a Checker.
func New(b *part.Base, reads *reads.Barrier, tokens *authn.Tokens, preview *LogPreview) *Checker {
	return &Checker{Base: b, Reads: reads, Tokens: tokens, Preview: preview}
}
