package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// An empty mount point or bucket looks like a new archive. So the members remember, outside the archive, that it has
// had a backup of their cluster. From then on, only a request for a full backup starts a history in a store that has
// none.

// Marker is a member's durable record that its archive has had a backup of its cluster. It must be safe for concurrent
// use.
type Marker interface {
	IsSet() bool
	// Set is cheap if the record is durable already. IsSet is true afterwards, even if the write has failed.
	Set()
	// AskPeers sets the record if a connected member has one for the same archive. If the record is set already, it
	// makes those members ask in turn.
	AskPeers(context.Context)
}

var errVanished = errors.New("the archive has had backups of this cluster, and now has none")

// errNewlyMarked means that a listing may be older than the first backup.
var errNewlyMarked = errors.New("a peer knows of a backup")

func (s *shared) vanishedError() error {
	restart := "call Node.ArchiveNow on the leader"
	if s.archive.isServers() {
		restart = `run "balsa backup now"`
	}
	return fmt.Errorf("%w, so nothing is written to it: mount it, or bring its objects back. To start again in the "+
		"archive as it is, %s", errVanished, restart)
}

func (s *shared) markBackup() {
	if m := s.options.Marker; m != nil {
		m.Set()
	}
}

// checkVanished is for a catalog in which this member has found no history of its cluster.
func (l *locator) checkVanished(ctx context.Context, cat *catalog, term raft.Term) error {
	self := lineage.OfCluster(l.options.Cluster, nil)
	mayBeOwn := func(h *backupHistory) bool {
		if len(h.fulls) == 0 { // the store is there, and a full backup repairs it
			return !cat.isRetired(h.id)
		}
		// A follower that is behind does not know the incarnations by which it would recognize the history.
		return term == 0 && !lineage.Compare(self, lineage.Record{Cluster: h.newest().Cluster}).IsOtherCluster()
	}
	m := l.options.Marker
	hasTrace := cat.isClaimed(l.owner.holds) || slices.ContainsFunc(cat.all, mayBeOwn)
	if m == nil || hasTrace || term != 0 && l.isFullRequested() {
		return nil
	}
	if m.IsSet() {
		return l.vanishedError()
	}
	if m.AskPeers(ctx); m.IsSet() {
		return errNewlyMarked
	}
	return nil
}

// checkPresent fails if the cursor's manifest is gone. It precedes the uploads that no poll precedes.
func (s *shared) checkPresent(ctx context.Context, c cursor) error {
	if s.options.Marker == nil || c.manifest == "" {
		return nil
	}
	if has, err := s.archive.exists(ctx, c.manifest); has || err != nil { // the upload reports a failing store
		return nil
	}
	return errors.New("the newest full backup has disappeared from the archive: check its mount or its bucket")
}
