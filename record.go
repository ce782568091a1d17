package balsa

import (
	"context"
	"io"

	"github.com/balsa-raft/balsa/recording"
)

// Record writes to w what this member's Raft is given and what it decides, from now until ctx ends, w fails or the
// member stops. It returns which of these it was. "balsa replay" takes the same decisions again: see
// docs/internals/recording.md.
//
// The member never waits for w. If w is too slow, the recording misses steps, and says so. recording.Keep bounds a
// file.
func (n *Node[C, R]) Record(ctx context.Context, w io.Writer, o recording.Options) error {
	t := recording.NewTape(o)
	n.group.Record(t)
	return t.Copy(ctx, w)
}
