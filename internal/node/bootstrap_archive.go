package node

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/raft"
)

// A group without a log does not bootstrap beside an archive that has, or may have, backups (ADR 49).

const (
	// archiveChecksMax bounds the new groups of a Host that read their archives at the same time. Others wait.
	archiveChecksMax     = 16
	archiveCheckInterval = 5 * time.Second // an object store bills each request
	archiveCheckTimeout  = 30 * time.Second
	// archiveOpenTimeout is how long Open itself waits for the archive. The running member reads a slower one.
	archiveOpenTimeout = time.Second
)

// The causes for which an archive holds a bootstrap. They omit the store's error, which may have credentials.
var (
	errArchiveUnread     = errors.New("this member has no data, and reads its archive before it bootstraps")
	errArchiveUnreadable = errors.New("this member has no data, and its archive may have backups, but cannot be " +
		"read. Fix the error in the log")
	errArchiveHasBackups = errors.New("this member has no data, but its archive has backups. Mount its volume, or " +
		"start the members that have the data. " + restoreAdvice)
	errGroupHasBackups = errors.New("this member has no data, but its archive has backups. Start the group on the " +
		"hosts that have the data. Only if none has, write a backup with ReplayArchive, and pass it to Host.Restore " +
		"with a new group ID")
)

const restoreAdvice = "Only if no member has data, stop all, and delete their directories. Call RestoreArchive on " +
	"one, with only that member in Config.Members, and add the others. To start over, use another archive"

// archiveCheck has the cause for which one group's archive holds its bootstrap.
type archiveCheck struct{ cause atomic.Pointer[error] }

// isEmpty reports whether a group's archive has never had a backup. A missing directory counts as for the
// server.
func (a *Archive) isEmpty(ctx context.Context, group GroupID, timeout time.Duration) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	objects, _ := a.open(group) // it has been validated
	isEmpty, err := objects.IsEmpty(ctx)
	if errors.Is(err, objstore.ErrUncreated) {
		return true, nil
	}
	return isEmpty, err
}

// rejectBesideBackups fails for an empty sole member that would wait forever. A running member would also leave files
// in the directory, which a restore needs to be empty.
func (c Config) rejectBesideBackups(ctx context.Context) error {
	isSole := len(c.Members) == 1 && c.isInitialMember() && !c.manyGroups
	if c.Archive == nil || !isSole || !c.checksBootstrap() || c.AutoReplace {
		return nil
	}
	if isEmpty, err := c.Archive.isEmpty(ctx, 0, archiveOpenTimeout); isEmpty || err != nil {
		return nil
	}
	return errorf("%w: %w: Config.Archive has backups. Mount the volume of %s. If that is lost, and the cluster has "+
		"other members, set Config.AutoReplace. %s", host.ErrFailed, host.ErrDataDirLost, c.Dir, restoreAdvice)
}

// holdForArchive must precede the group's Join. If it returns a check, checkArchive must follow, or dropArchiveCheck.
func (p *shared) holdForArchive(number raft.GroupID, a *Archive) *archiveCheck {
	if a == nil || !p.config.checksBootstrap() {
		return nil
	}
	check := &archiveCheck{}
	check.cause.Store(&errArchiveUnread)
	p.archiveChecks.Store(number, check)
	return check
}

func (p *shared) dropArchiveCheck(number raft.GroupID, check *archiveCheck) {
	p.archiveChecks.CompareAndDelete(number, check)
}

// archiveHold returns why a group's archive holds its bootstrap, or nil.
func (p *shared) archiveHold(number raft.GroupID) error {
	check, ok := p.archiveChecks.Load(number)
	if !ok {
		return nil
	}
	return *check.(*archiveCheck).cause.Load()
}

// holdBootstrap implements host.Config.HoldBootstrap. The backups of a group that has a log are its own.
func (p *shared) holdBootstrap(number raft.GroupID) (yieldsToLog bool, cause error) {
	if err := p.runtime.BootstrapHold(); err != nil {
		return false, err
	}
	return true, p.archiveHold(number)
}

// checkArchive reads the archive until it is empty, or the group has a term or has stopped.
func (n *Node[C, R]) checkArchive(check *archiveCheck, a *Archive, group GroupID) {
	ctx := n.runtime.Ctx
	for n.group.Status().Term == 0 && n.group.Err() == nil {
		select {
		case n.archiveReads <- struct{}{}:
		case <-ctx.Done():
			return
		}
		isEmpty, err := a.isEmpty(ctx, group, archiveCheckTimeout)
		<-n.archiveReads
		if isEmpty {
			break
		}
		cause := &errArchiveHasBackups
		switch {
		case err != nil:
			cause = &errArchiveUnreadable
		case group != 0:
			cause = &errGroupHasBackups
		}
		isNews := check.cause.Swap(cause) != cause
		if isNews && err != nil && ctx.Err() == nil {
			n.config.Logger.Warn("failed to read the archive before a bootstrap; will retry", "error", err,
				"advice", "mount or create its directory or bucket, and check the credentials")
		}
		if !wakeup.Sleep(ctx, archiveCheckInterval) {
			return // the check stays, or the group could bootstrap while the process stops
		}
		// Not earlier: the leader of a group that exists ends the hold at once. The process reports its own hold.
		if hold := n.group.Status().Hold; isNews && group != 0 && hold != nil {
			n.config.Logger.Warn("waiting to bootstrap the group", "group", uint64(group), "cause", hold)
		}
	}
	n.dropArchiveCheck(n.number, check)
}

// startArchiveCheck runs checkArchive, unless the host is being closed.
func (h *Host) startArchiveCheck(check func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.closed {
		h.hosts.runtime.Go(check)
	}
}
