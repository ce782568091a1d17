package balsa

import "context"

// Compact takes a snapshot on this member now, and compacts the log up to it, except for Config.LogTailBytes. It
// returns the snapshot's index once the snapshot is durable. Call it before maintenance, for example, so that the next
// start has little to replay.
//
// If that snapshot exists already, Compact returns at once. If ctx ends, the snapshot is still written.
func (n *Node[C, R]) Compact(ctx context.Context) (Index, error) {
	t := n.group.Compact()
	defer t.Close()
	if err := awaitSnapshot(ctx, t); err != nil {
		return 0, errorf("balsa: log compaction failed: %w", err)
	}
	return t.Index(), nil
}

// CompactSoon is an asynchronous Compact: it requests a snapshot and a log compaction, and returns at once. It does
// nothing while a snapshot is being written. Use it to free disk space after the state has shrunk. The old snapshot
// keeps its space until the new one is complete.
func (n *Node[C, R]) CompactSoon() { n.group.CompactSoon() }
