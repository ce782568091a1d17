package archives

import (
	"context"
	"fmt"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/node"
)

// Group has the restorable ranges of a cluster, or of one group of an application's host.
type Group struct {
	ID     balsa.GroupID // zero for a cluster
	Ranges []node.ArchiveRange
}

// List returns the ranges of a cluster, or of all groups of a host. It fails if there is none.
func List(ctx context.Context, from *node.Archive) ([]Group, error) {
	ranges, err := from.Ranges(ctx, 0)
	if err != nil || len(ranges) > 0 {
		return []Group{{Ranges: ranges}}, err
	}
	groups, err := groupsInstead(ctx, from, balsa.ErrArchiveEmpty)
	if err != nil {
		return nil, err
	}
	var all []Group
	for _, group := range groups {
		ranges, err := from.Ranges(ctx, group)
		if err != nil {
			return nil, fmt.Errorf("group %d of the application's archive: %w", uint64(group), err)
		}
		if len(ranges) > 0 {
			all = append(all, Group{group, ranges})
		}
	}
	if len(all) == 0 {
		return nil, balsa.ErrArchiveEmpty
	}
	return all, nil
}
