package node

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/raft"
)

// prepareArchive must run before the group is joined, or entries could be applied or compacted without being archived.
// a may be nil. setsLater prepares for SetArchive.
func (m *machine[C, R]) prepareArchive(a *Archive, setsLater bool) {
	if a != nil || setsLater {
		m.timeline = &archive.Timeline{Now: time.Now, Revision: m.Revision}
		m.recordFor(a)
	}
}

// recordFor makes the timeline serve an archive, or none.
func (m *machine[C, R]) recordFor(a *Archive) {
	if a == nil {
		m.timeline.Suspend()
	} else {
		m.timeline.Resume(cmp.Or(a.LogBytesMax, 256<<20))
	}
}

// snapshotForArchive bypasses Config.MaySnapshot: a full disk must not prevent a backup.
func (m *machine[C, R]) snapshotForArchive() (write func(io.Writer) error, concurrent bool, err error) {
	write, err = m.user.Snapshot()
	return write, m.ConcurrentSnapshots, err
}

// fullBackupsMax bounds the concurrent full backups of a Host's groups. Others wait.
const fullBackupsMax = 4

// startArchive starts the uploader of a joined group. a must be nil or already validated.
func (n *Node[C, R]) startArchive(a *Archive, group GroupID) {
	if a == nil {
		return
	}
	objects, _ := a.open(group)
	cluster := n.runtime.Host.Identity().ClusterID
	o := archive.Options{
		Cluster: cluster, Member: n.config.ID, PreviousIDs: n.runtime.Host.PreviousIDs(),
		Origin: datadir.ReadOrigin(n.config.FS, n.config.Dir, cluster), Quiet: group != 0,
		Advertise:    n.config.Advertise,
		FullInterval: cmp.Or(a.FullInterval, DefaultFullInterval),
		LogInterval:  cmp.Or(a.LogInterval, 2*time.Second),
		Retention:    cmp.Or(a.Retention, DefaultRetention), PartBytes: 8 << 20, Rand: newRand().Uint64,
		Logger: n.config.Logger, IsWrite: n.machine.isClientWrite, AskLeader: n.askArchived,
		ScrubInterval: cmp.Or(n.config.ScrubInterval, datadir.DefaultScrubInterval),
		Restore:       n.runtime.Restore, Incarnation: n.runtime.Host.Identity().Incarnation,
	}
	if group != 0 {
		o.Logger = o.Logger.With("group", uint64(group))
	}
	o.Marker = n.loadBackupMarker(a, group, o.Logger)
	u := archive.NewUploader(objects, n.group.ArchiveSource(awaitDone), n.machine.timeline, o)
	u.Succeed(n.archiving.last)
	n.archiving.last = u
	r := archive.Start(n.runtime.Ctx, u, n.fullBackups)
	n.uploader.Store(r)
	n.uploaders.Store(n.number, r)
	r.Wake() // an election may have finished before the uploader was registered
}

// archiving is the state of SetArchive.
type archiving struct {
	started chan struct{}     // closed once Config.Archive is in use; then the caller of SetArchive owns last
	last    *archive.Uploader // may have stopped
}

// SetArchive replaces the archive of a node with Config.SetsArchive. a must be nil or valid, and calls must not
// overlap.
func (n *Node[C, R]) SetArchive(ctx context.Context, a *Archive) {
	if n.machine.timeline == nil || awaitDone(ctx, n.archiving.started) != nil { // a drill has no timeline
		return
	}
	n.stopArchive(&n.replica)
	n.uploader.Store(nil)
	n.machine.recordFor(a)
	n.startArchive(a, 0)
	if n.runtime.Ctx.Err() != nil { // Close may have missed the new uploader
		n.stopArchive(&n.replica)
	}
}

// askArchived asks the leader how far it has archived the log.
func (n *Node[C, R]) askArchived(ctx context.Context, q archive.ProgressQuery) archive.Progress {
	address := n.runtime.Transport.ConnectedAt()[n.group.Status().Leader]
	if address == "" {
		return archive.Progress{}
	}
	// A member that is elected meanwhile would start to archive late.
	ctx, cancel := context.WithTimeout(ctx, n.config.rtt().Timeout(2*time.Second, rtt.Query))
	defer cancel()
	return archive.Progress(n.runtime.PeerAt(ctx, address).Archived(n.cluster(), n.number, peerquery.ArchivedQuery(q)))
}

// archived responds to askArchived.
func (p *shared) archived(group raft.GroupID, q peerquery.ArchivedQuery) peerquery.Archived {
	u, ok := p.uploaders.Load(group)
	if !ok {
		return peerquery.Archived{}
	}
	return peerquery.Archived(u.(*archive.Runner).Progress(archive.ProgressQuery(q)))
}

func (n *Node[C, R]) ArchiveNow(ctx context.Context) error {
	u := n.uploader.Load()
	if u == nil {
		return errors.New("balsa: this member has no archive: set Config.Archive")
	}
	err := u.FullNow(ctx)
	if errors.Is(err, archive.ErrNotLeader) {
		return host.ErrNotLeader
	}
	return archiveError(err)
}

// LostArchiveEnd is archive.Runner.LostEnd. It returns zero without an archive.
func (n *Node[C, R]) LostArchiveEnd(ctx context.Context, silence, limit time.Duration) (archive.Point, error) {
	if err := awaitDone(ctx, n.archiving.started); err != nil {
		return archive.Point{}, err
	}
	u := n.uploader.Load()
	if u == nil {
		return archive.Point{}, nil
	}
	return u.LostEnd(ctx, silence, limit)
}

func awaitDone(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// stopArchive must run before the member leaves the group, because a full backup reads the state machine.
func (p *shared) stopArchive(r *replica) {
	if u := r.uploader.Load(); u != nil {
		u.Stop()
		p.uploaders.CompareAndDelete(r.number, u)
	}
}

func (m *machine[C, R]) isClientWrite(command []byte, sameRevision bool) bool {
	return m.IsClientWrite == nil || m.IsClientWrite(command, sameRevision)
}
