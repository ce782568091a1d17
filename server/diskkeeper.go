package server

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
	// compactAgainAfter is the pause between two snapshots that are written to make room.
	compactAgainAfter = 10 * time.Second
	// A log has outgrown the store when outgrownTimes its size were written to it, and at least outgrownLeast.
	outgrownTimes, outgrownLeast = 8, 20 << 20
	// passAgainAfter is the pause after a failed attempt to hand over the lead.
	passAgainAfter = 5 * time.Second
)

// What is logged when the disk is short.
const (
	diskIsShort = "the disk of this member is nearly full: the cluster takes no writes that make the data grow. " +
		"Make room on the disk, or compact the history and delete keys"
	diskIsShortAlone = "the disk of this member is nearly full, and it takes no writes that make the data grow. " +
		"The others could not be told"
)

// diskKeeper is what a quotaKeeper remembers of the disk.
type diskKeeper struct {
	warned       bool
	first        balsa.Index // of the log, which the last snapshot has changed
	written      int64       // to the log, up to then
	asked        int64       // the same, up to the last early snapshot, which may have cut nothing
	compactAfter time.Time
	passAfter    time.Time
	fullSince    time.Time
}

// keepDisk looks at the disk. If it gets short, keepDisk warns, and makes what room it can.
func (k *quotaKeeper) keepDisk() {
	r := k.quota.disk.Refresh()
	switch {
	case !r.IsLow():
		k.disk.warned = k.disk.warned && r.Surplus() < 3*r.Reserve()
	case !k.disk.warned:
		k.disk.warned = true
		k.config.Logger.Warn("the disk of this member gets full. When it is, the cluster takes no writes that make "+
			"the data grow. Make room on the disk, or compact the history and delete keys", r.LogAttrs()...)
	}
	if r.Known {
		k.compactLog(r)
	}
}

// compactLog has the log compacted if the store has shrunk to less than half, or the disk gets short, and if that gives
// back more than a little. Otherwise nothing would come back after clients have deleted keys: a snapshot waits until
// the log has grown by as much as the last one has.
func (k *quotaKeeper) compactLog(r resources.DiskStatus) {
	st, next := k.node.Status(), k.quota.disk.NextSnapshotBytes()
	switch k.disk.first {
	case st.FirstIndex:
	case 0: // the log that was there at the start may all be from after the last snapshot
		k.disk.first, k.disk.written = st.FirstIndex, int64(st.LogWritten)-st.LogBytes
	default:
		k.disk.first, k.disk.written = st.FirstIndex, int64(st.LogWritten)
	}
	// SnapshotBytes is of the last whole one. With next, which is 0 for small ones, there would be a gain for ever.
	gain, least := st.SnapshotBytes-k.store.Size(), max(r.FullBytes(), st.SnapshotBytes/2)
	if r.IsLow() {
		gain, least = max(gain, 0)+int64(st.LogWritten)-k.disk.written, r.FullBytes()
	}
	due := gain >= least || k.outgrows(int64(st.LogWritten)-max(k.disk.written, k.disk.asked), next)
	if !due || time.Now().Before(k.disk.compactAfter) || !k.quota.disk.Fits(next) {
		return
	}
	k.disk.compactAfter, k.disk.asked = time.Now().Add(compactAgainAfter), int64(st.LogWritten)
	k.node.CompactSoon()
}

// outgrows reports whether so much log is far more than the whole snapshot of a store on disk. Without this, a small
// cluster that has used no lease would keep 80 MiB of log.
func (k *quotaKeeper) outgrows(logBytes, snapshotBytes int64) bool {
	return k.config.OnDisk && snapshotBytes > 0 && logBytes >= max(outgrownLeast, outgrownTimes*snapshotBytes)
}

// passLead hands the lead over while the disk is short, to a member that has room. A leader's disk holds up all.
func (k *quotaKeeper) passLead(ctx context.Context) {
	st := k.node.Status()
	if !k.quota.disk.Status().IsInsufficient() || st.Leader != st.ID || time.Now().Before(k.disk.passAfter) {
		return
	}
	short := k.store.QuotaAlarms()
	for _, p := range st.Peers {
		if !p.Active || slices.Contains(short, uint64(p.ID)) || !votes(st.Members, p.ID) {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, k.timeout)
		err := k.node.Transfer(ctx, p.ID)
		cancel()
		if err == nil {
			k.config.Logger.Info("another member leads now, because the disk of this one is nearly full",
				"member-id", p.ID.Hex())
			return
		}
	}
	k.disk.passAfter = time.Now().Add(passAgainAfter)
}

func votes(members []balsa.Member, id balsa.NodeID) bool {
	return slices.ContainsFunc(members, func(m balsa.Member) bool { return m.ID == id && !m.Learner && !m.Leaving })
}

// leave stops this member if its disk is full and the others can go on without it. Somebody else has filled the
// disk then, since no member lets the data grow so far, and the alarm would hold up the cluster until there is room.
// A member that the others need stays for as long as its log has room.
func (k *quotaKeeper) leave(ctx context.Context) bool {
	if !k.quota.disk.Status().IsFull() || !k.isSpared() {
		k.disk.fullSince = time.Time{}
		return false
	}
	if k.disk.fullSince.IsZero() {
		k.disk.fullSince = time.Now()
	}
	if time.Since(k.disk.fullSince) < fullFor || !k.isNews(ctx) || !k.isSpared() {
		return false
	}
	if !k.view.learner() {
		k.end(ctx, k.config.ID, "this member leaves, because its disk is full")
	}
	k.quota.disk.Stopped.Store(&resources.DiskFullError{Status: k.quota.disk.Status()})
	k.node.Close()
	return true
}

// isSpared reports whether the others are a majority without this member. Members with an alarm do not count: they
// may be about to leave as well. While alarms cannot be raised nobody knows of them, and nobody is spared.
func (k *quotaKeeper) isSpared() bool {
	st, short := k.node.Status(), k.store.QuotaAlarms()
	if !slices.Contains(short, k.config.ID) && !k.view.learner() {
		return false
	}
	voters, others := 0, 0
	for _, m := range st.Members {
		if votes(st.Members, m.ID) {
			voters++
		}
	}
	for _, c := range k.node.Connections() {
		if c.Connected && votes(st.Members, c.ID) && !slices.Contains(short, uint64(c.ID)) {
			others++
		}
	}
	return others > voters/2
}

// refuseAll answers clients that are refused once this member has left.
func (k *quotaKeeper) refuseAll(ctx context.Context) {
	for {
		select {
		case tried := <-k.quota.refusals:
			close(tried)
		case <-ctx.Done():
			return
		}
	}
}
