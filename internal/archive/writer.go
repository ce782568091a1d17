package archive

import (
	"context"
	"slices"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
)

// WriterOf describes the cluster that has written a history: its ID, and the data directories that it had at its last
// full backup and at its last object.
func (a *Archive) WriterOf(ctx context.Context, history string) (lineage.Record, error) {
	c, err := a.readAll(ctx)
	if err != nil {
		return lineage.Record{}, err
	}
	h, err := c.pick(ctx, history)
	if err != nil {
		return lineage.Record{}, err
	}
	head, err := c.loadHead(ctx, h)
	if err != nil && !isLost(err) { // corruption at the end must not hide the earlier points
		return lineage.Record{}, err
	}
	return lineage.OfCluster(h.newest().Cluster, slices.Concat(h.newest().Incarnations, head.Incarnations)), nil
}
