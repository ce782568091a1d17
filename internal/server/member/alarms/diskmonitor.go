package alarms

import (
	"context"
	"slices"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/platform"
)

const (
	// fullFor is how long a disk must be full before its member stops. By then, members whose disks fill at the same
	// time have seen that each other is short.
	fullFor = time.Second
	// earlySnapshotInterval is the minimum time between two snapshots that are taken to free disk space.
	earlySnapshotInterval = 10 * time.Second
	// transferRetryInterval is the delay after a failed leadership transfer.
	transferRetryInterval = 5 * time.Second
	// inodesReminder is the minimum time between two warnings about inodes.
	inodesReminder = time.Hour
)

// These are logged when disk space is insufficient.
const (
	diskFullText = "the disk of this member is nearly full: the cluster rejects writes that add data. " +
		"Free disk space, or delete keys and compact"
	diskFullNoAlarmText = "the disk of this member is nearly full: this member rejects writes that add data, but " +
		"failed to raise the NOSPACE alarm"
	diskSpareText = "the disk of this member is nearly full: writes continue, because a quorum of other voters has " +
		"space. This member suspends itself when the disk is full. Free disk space, or delete keys and compact"
)

// diskMonitor is the disk state of a monitor.
type diskMonitor struct {
	warned         bool
	free           int64       // free bytes at the last check
	firstIndex     balsa.Index // the log's first index, as of the last compaction
	written        int64       // bytes written to the log up to then
	compactAfter   time.Time
	transferAfter  time.Time
	inodesWarnedAt time.Time
	fullSince      time.Time

	// See checkPeers.
	peers         survey    // of this check; zero while the disk has ample space
	silentSince   time.Time // since when too few voters respond
	freeAtSilence int64
	loggedSpare   bool
}

// checkDisk measures the disk. If space is low it warns, and frees what it can.
func (k *monitor) checkDisk() {
	r := k.Disk.Refresh()
	switch {
	case !r.IsLow():
		k.disk.warned = k.disk.warned && r.Surplus() < 3*r.Reserve()
	case !k.disk.warned:
		k.disk.warned = true
		consequence := "this member stops, or the cluster rejects writes that add data if its quorum needs this member"
		if k.View.Learner() {
			consequence = "this member stops"
		}
		k.Logger.Warn("disk space is low. When the disk is full, "+consequence+". Free disk space, or delete keys "+
			"and compact", r.LogAttrs()...)
	}
	if n := r.Inodes; n.AreLow() && time.Since(k.disk.inodesWarnedAt) >= inodesReminder {
		k.disk.inodesWarnedAt = time.Now()
		k.Logger.Warn("the disk is low on inodes, and this member stops when none is left. Delete other programs' "+
			"files, or grow the file system", "directory", n.Dir, "free-inodes", n.Free, "inodes", n.Total)
	}
	// If another process fills the disk this fast, the flush of a compaction would fail. The member would stop even if
	// the quorum needs it.
	if r.Known && k.disk.free < 2*r.Free {
		k.compactLog(r)
	}
	k.disk.free = r.Free
}

// compactLog requests a log compaction if the store has shrunk to less than half or disk space is low, and the gain is
// significant. Otherwise deleting keys would free nothing, because the next snapshot waits until the log has grown by
// the size of the last one.
func (k *monitor) compactLog(r platform.DiskStatus) {
	st := k.Node.Status()
	switch k.disk.firstIndex {
	case st.FirstIndex:
	case 0: // at startup, the whole log may be newer than the last snapshot
		k.disk.firstIndex, k.disk.written = st.FirstIndex, int64(st.LogWritten)-st.LogBytes
	default:
		k.disk.firstIndex, k.disk.written = st.FirstIndex, int64(st.LogWritten)
	}
	// SnapshotBytes is the size of the last full snapshot.
	gain, gainMin := st.SnapshotBytes-k.Store.Size(), max(r.FullBytes(), st.SnapshotBytes/2)
	if r.IsLow() {
		gain, gainMin = max(gain, 0)+int64(st.LogWritten)-k.disk.written, r.FullBytes()
	}
	if gain < gainMin || time.Now().Before(k.disk.compactAfter) || k.Disk.IsFullForSnapshots() {
		return
	}
	k.disk.compactAfter = time.Now().Add(earlySnapshotInterval)
	k.Node.CompactSoon()
}

// transferLeadership moves leadership to a member with enough disk space while this one has too little. A full disk at
// the leader blocks the whole cluster.
func (k *monitor) transferLeadership(ctx context.Context) {
	lacksSpace := k.Disk.Status().IsInsufficient()
	k.Health.LacksSpace.Store(lacksSpace)
	if !lacksSpace || time.Now().Before(k.disk.transferAfter) {
		return
	}
	st := k.Node.Status()
	if st.Leader != st.ID {
		return
	}
	for _, p := range st.Peers {
		if !p.Active || !slices.Contains(k.disk.peers.withSpace, p.ID) {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, k.Timeout)
		err := k.Node.TransferLeadership(ctx, p.ID)
		cancel()
		if err == nil {
			k.Logger.Info("transferred leadership because the disk is nearly full",
				"member-id", p.ID.Hex())
			return
		}
	}
	k.disk.transferAfter = time.Now().Add(transferRetryInterval)
}

func isVoter(members []node.Member, id balsa.NodeID) bool {
	return slices.ContainsFunc(members, func(m node.Member) bool { return m.ID == id && !m.Learner && !m.Leaving })
}

// stopIfDiskFull stops this member if its disk is full and the other voters are a quorum with space. A member that
// the quorum needs keeps running while its WAL can grow.
func (k *monitor) stopIfDiskFull(ctx context.Context) bool {
	if !k.Disk.Status().IsFull() || !k.disk.peers.hasQuorum() {
		k.disk.fullSince = time.Time{}
		return false
	}
	if k.disk.fullSince.IsZero() {
		k.disk.fullSince = time.Now()
	}
	if time.Since(k.disk.fullSince) < fullFor || !k.catchUp(ctx) ||
		!k.surveyVoters(ctx, k.Disk.Status().Free).hasQuorum() {
		return false
	}
	if !k.View.Learner() {
		k.disarm(ctx, k.ID, "this member is stopping because its disk is full")
	}
	k.Disk.Stopped.Store(&platform.DiskFullError{Status: k.Disk.Status()})
	k.Node.Close()
	return true
}

// releaseForever releases rejected writers after this member has stopped.
func (k *monitor) releaseForever(ctx context.Context) {
	for {
		select {
		case tried := <-k.rejections:
			close(tried)
		case <-ctx.Done():
			return
		}
	}
}

// StopReason returns the node's error, or the full disk if that is why the member closed the node.
func (s *Quota) StopReason() error {
	err := s.Node.Err()
	if full := s.Disk.Stopped.Load(); full != nil && err != nil {
		return full
	}
	return err
}
