package member

import (
	"context"
	"slices"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/server/internal/resources"
)

const (
	// fullFor is how long a disk must be full before its member leaves. Members whose disks fill at the same time
	// have learnt of each other's alarms by then.
	fullFor = time.Second
	// compactAgainAfter is the pause between two snapshots that are taken to free disk space.
	compactAgainAfter = 10 * time.Second
	// A log has outgrown the store when outgrownTimes its size were written to it, and at least outgrownLeast.
	outgrownTimes, outgrownLeast = 8, 20 << 20
	// passAgainAfter is the pause after a failed leadership transfer.
	passAgainAfter = 5 * time.Second
)

// These are logged when disk space is insufficient.
const (
	diskIsShort = "the disk of this member is nearly full: the cluster rejects writes that add data. " +
		"Free disk space, or delete keys and compact"
	diskIsShortAlone = "the disk of this member is nearly full: this member rejects writes that add data, but failed " +
		"to raise the NOSPACE alarm"
)

// diskMonitor is what a quotaMonitor remembers of the disk.
type diskMonitor struct {
	warned       bool
	free         int64       // at the last check
	first        balsa.Index // of the log, which the last snapshot has changed
	written      int64       // to the log, up to then
	asked        int64       // the same, up to the last early snapshot, which may have cut nothing
	compactAfter time.Time
	passAfter    time.Time
	fullSince    time.Time
}

// checkDisk measures the disk. If space is low it warns, and frees what it can.
func (k *quotaMonitor) checkDisk() {
	r := k.Quota.Disk.Refresh()
	switch {
	case !r.IsLow():
		k.disk.warned = k.disk.warned && r.Surplus() < 3*r.Reserve()
	case !k.disk.warned:
		k.disk.warned = true
		k.Config.Logger.Warn("disk space is low. When the disk is full, the cluster rejects writes that add data. "+
			"Free disk space, or delete keys and compact", r.LogAttrs()...)
	}
	// If another process fills the disk this fast, the flush of a compaction would fail. The member would stop with its
	// alarm raised, and the cluster would reject writes for silentFor.
	if r.Known && k.disk.free < 2*r.Free {
		k.compactLog(r)
	}
	k.disk.free = r.Free
}

// compactLog requests a log compaction if the store has shrunk to less than half or disk space is low, and the gain is
// significant. Otherwise deleting keys would free nothing, because the next snapshot waits until the log has grown by
// the size of the last one.
func (k *quotaMonitor) compactLog(r resources.DiskStatus) {
	st, next := k.Node.Status(), k.Quota.Disk.NextSnapshotBytes()
	switch k.disk.first {
	case st.FirstIndex:
	case 0: // the log that was there at the start may all be from after the last snapshot
		k.disk.first, k.disk.written = st.FirstIndex, int64(st.LogWritten)-st.LogBytes
	default:
		k.disk.first, k.disk.written = st.FirstIndex, int64(st.LogWritten)
	}
	// SnapshotBytes is the size of the last full snapshot. next is 0 for small ones, and would always show a gain.
	gain, least := st.SnapshotBytes-k.Store.Size(), max(r.FullBytes(), st.SnapshotBytes/2)
	if r.IsLow() {
		gain, least = max(gain, 0)+int64(st.LogWritten)-k.disk.written, r.FullBytes()
	}
	due := gain >= least || k.outgrows(int64(st.LogWritten)-max(k.disk.written, k.disk.asked), next)
	if !due || time.Now().Before(k.disk.compactAfter) || !k.Quota.Disk.Fits(next) {
		return
	}
	k.disk.compactAfter, k.disk.asked = time.Now().Add(compactAgainAfter), int64(st.LogWritten)
	k.Node.CompactSoon()
}

// outgrows reports whether so much log is far more than the whole snapshot of a store on disk. Without this, a small
// cluster that has used no lease would keep 80 MiB of log.
func (k *quotaMonitor) outgrows(logBytes, snapshotBytes int64) bool {
	return k.Config.OnDisk && snapshotBytes > 0 && logBytes >= max(outgrownLeast, outgrownTimes*snapshotBytes)
}

// transferLeadership moves leadership to a member with enough disk space while this one has too little. A full disk at
// the leader blocks the whole cluster.
func (k *quotaMonitor) transferLeadership(ctx context.Context) {
	st := k.Node.Status()
	if !k.Quota.Disk.Status().IsInsufficient() || st.Leader != st.ID || time.Now().Before(k.disk.passAfter) {
		return
	}
	short := k.Store.QuotaAlarms()
	for _, p := range st.Peers {
		if !p.Active || slices.Contains(short, uint64(p.ID)) || !votes(st.Members, p.ID) {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, k.Timeout)
		err := k.Node.Transfer(ctx, p.ID)
		cancel()
		if err == nil {
			k.Config.Logger.Info("transferred leadership because the disk is nearly full",
				"member-id", p.ID.Hex())
			return
		}
	}
	k.disk.passAfter = time.Now().Add(passAgainAfter)
}

func votes(members []balsa.Member, id balsa.NodeID) bool {
	return slices.ContainsFunc(members, func(m balsa.Member) bool { return m.ID == id && !m.Learner && !m.Leaving })
}

// stopIfDiskFull stops this member if its disk is full and the others have a quorum without it. No member lets its data
// grow that far, so another process has filled the disk, and the alarm would block the cluster until space is freed. A
// member that is needed for quorum keeps running while its WAL can grow.
func (k *quotaMonitor) stopIfDiskFull(ctx context.Context) bool {
	if !k.Quota.Disk.Status().IsFull() || !k.hasQuorumWithoutSelf() {
		k.disk.fullSince = time.Time{}
		return false
	}
	if k.disk.fullSince.IsZero() {
		k.disk.fullSince = time.Now()
	}
	if time.Since(k.disk.fullSince) < fullFor || !k.catchUp(ctx) || !k.hasQuorumWithoutSelf() {
		return false
	}
	if !k.View.Learner() {
		k.disarm(ctx, k.Config.ID, "this member is stopping because its disk is full")
	}
	k.Quota.Disk.Stopped.Store(&resources.DiskFullError{Status: k.Quota.Disk.Status()})
	k.Node.Close()
	return true
}

// hasQuorumWithoutSelf reports whether the other members are a quorum. Members with an alarm do not count, because they
// may be about to stop too. While alarms cannot be raised such members cannot be identified, so it reports false.
func (k *quotaMonitor) hasQuorumWithoutSelf() bool {
	st, short := k.Node.Status(), k.Store.QuotaAlarms()
	if !slices.Contains(short, k.Config.ID) && !k.View.Learner() {
		return false
	}
	voters, others := 0, 0
	for _, m := range st.Members {
		if votes(st.Members, m.ID) {
			voters++
		}
	}
	for _, c := range k.Node.Connections() {
		if c.Connected && votes(st.Members, c.ID) && !slices.Contains(short, uint64(c.ID)) {
			others++
		}
	}
	return others > voters/2
}

// releaseForever releases rejected writers after this member has stopped.
func (k *quotaMonitor) releaseForever(ctx context.Context) {
	for {
		select {
		case tried := <-k.Quota.rejections:
			close(tried)
		case <-ctx.Done():
			return
		}
	}
}

// StopReason returns the node's error, or the full disk if that is why the member closed the node.
func (s *Member) StopReason() error {
	err := s.Node.Err()
	if full := s.Quota.Disk.Stopped.Load(); full != nil && err != nil {
		return full
	}
	return err
}
