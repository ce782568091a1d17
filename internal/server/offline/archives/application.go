package archives

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/base/badinput"
	"github.com/balsa-raft/balsa/internal/node"
)

// IsApplications reports whether all restorable ranges of an archive are an application's.
func IsApplications(ranges []node.ArchiveRange) bool {
	hasRevisions := func(r node.ArchiveRange) bool { return r.From.Revision != 0 || r.To.Revision != 0 }
	return len(ranges) > 0 && !slices.ContainsFunc(ranges, hasRevisions)
}

// groupsInstead returns the groups of a host, if their archives are why err says that the archive is empty. Otherwise
// it returns err.
func groupsInstead(ctx context.Context, from *node.Archive, err error) ([]balsa.GroupID, error) {
	if !errors.Is(err, balsa.ErrArchiveEmpty) {
		return nil, err
	}
	found, errGroups := from.Objects().Groups(ctx)
	if errGroups != nil {
		return nil, fmt.Errorf("%w; the search for the groups of a host has failed: %v", err, errGroups)
	}
	if len(found) == 0 {
		return nil, err
	}
	var groups []balsa.GroupID
	for _, id := range found {
		groups = append(groups, balsa.GroupID(id))
	}
	return groups, nil
}

// rejectApplications is for the result of archive.Choose, in a command that needs a server's archive.
func rejectApplications(ctx context.Context, from *node.Archive, chosen archive.Choice, err error) error {
	groups, err := groupsInstead(ctx, from, err)
	if err == nil && (len(groups) > 0 || chosen.IsApplications()) {
		return badinput.Errorf("%w", archive.ErrApplications)
	}
	return err
}
