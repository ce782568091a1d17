package node

import "context"

func (n *Node[C, R]) Compact(ctx context.Context) (Index, error) {
	t := n.group.Compact()
	defer t.Close()
	if err := awaitSnapshot(ctx, t); err != nil {
		return 0, errorf("balsa: log compaction failed: %w", err)
	}
	return t.Index(), nil
}

func (n *Node[C, R]) CompactSoon() { n.group.CompactSoon() }
