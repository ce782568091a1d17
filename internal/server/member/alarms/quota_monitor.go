package alarms

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// monitor raises and disarms this member's NOSPACE alarm. On the leader it also disarms the alarms of members that
// cannot. It belongs to the goroutine of run.
type monitor struct {
	*Quota
	warned         int64 // the highest of quotaWarnings that was logged
	recoveredSince time.Time
	raiseAfter     time.Time
	alarmed        map[uint64]alarmedPeer // only on the leader
	disk           diskMonitor
}

// alarmedPeer is what the leader knows of a member with an alarm.
type alarmedPeer struct {
	unreachableSince time.Time // zero while it is reachable
	quotaBytes       int64     // zero until it has responded
}

func (k *monitor) run(ctx context.Context) {
	k.Logger.Info("storage quota configured", "quota-bytes", k.Effective(k.Store.Size()),
		"refuses-writes", !k.IsUnlimited())
	tick := time.NewTimer(wakeup.Until(quotaCheckInterval))
	defer tick.Stop()
	for {
		select {
		case tried := <-k.rejections:
			if !k.View.Learner() { // a full replica must not stop the writes at the other members
				k.raise(ctx)
			}
			close(tried)
			k.releaseWaiting()
		case <-tick.C:
			tick.Reset(wakeup.Until(quotaCheckInterval))
			k.warn()
			k.checkDisk()
			k.checkPeers(ctx)
			k.checkOwnAlarm(ctx)
			k.disarmOthers(ctx)
			k.transferLeadership(ctx)
			if k.stopIfDiskFull(ctx) {
				k.releaseForever(ctx)
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// releaseWaiting releases the writers that were rejected meanwhile.
func (k *monitor) releaseWaiting() {
	for {
		select {
		case tried := <-k.rejections:
			close(tried)
		default:
			return
		}
	}
}

// warn logs a warning when the store nears its limit.
func (k *monitor) warn() {
	if k.IsUnlimited() {
		return // see checkDisk
	}
	size := k.Store.Size()
	percent, reached := int64(float64(size)/float64(k.Limit())*100), int64(0)
	if i := slices.IndexFunc(quotaWarnings, func(mark int64) bool { return percent >= mark }); i >= 0 {
		reached = quotaWarnings[i]
	}
	switch {
	case reached > k.warned:
		consequence := "When it is full, the cluster rejects writes that add data."
		if k.View.Learner() {
			consequence = "The quota stops no writes until this member becomes a voter."
		}
		text := fmt.Sprintf("the store uses %d %% of its quota. %s Delete keys and compact, or raise the limit",
			percent, consequence)
		k.Logger.Warn(text, "size-bytes", size, "quota-bytes", k.Limit())
	case percent >= k.warned-warnHysteresis:
		return
	}
	k.warned = reached
}

// ownAlarm returns the request that raises this member's quota alarm.
func (k *monitor) ownAlarm() kv.AlarmRequest {
	return kv.AlarmRequest{Alarm: kv.Alarm{Type: kv.AlarmNoSpace, Member: k.ID}, Quota: true}
}

// checkOwnAlarm raises the alarm if the store exceeds its limit, which writes through other members can cause, or
// if the quorum needs a disk that lacks space. It disarms it when neither holds. A learner never raises it, because the
// cluster does not depend on a learner.
func (k *monitor) checkOwnAlarm(ctx context.Context) {
	fits := func(disk platform.DiskStatus) bool {
		lacksDisk := disk.IsInsufficient() && k.isNeeded.Load()
		return k.View.Learner() || k.fits(k.Store.Size()) && !lacksDisk
	}
	hasSpace := func() bool {
		hasDisk := k.disk.peers.hasQuorum() || k.Disk.Refresh().IsAmple()
		return k.View.Learner() || isWellBelow(k.Store.Size(), k.Limit()) && hasDisk
	}
	raised := slices.Contains(k.Store.QuotaAlarms(), k.ID)
	switch {
	case !raised:
		k.recoveredSince = time.Time{}
		if !fits(k.Disk.Status()) && k.catchUp(ctx) && !fits(k.Disk.Refresh()) {
			k.raise(ctx)
		}
	case !hasSpace():
		k.recoveredSince = time.Time{}
	case k.recoveredSince.IsZero():
		k.recoveredSince = time.Now()
	case time.Since(k.recoveredSince) >= recoveredFor && k.catchUp(ctx) && hasSpace():
		k.disarm(ctx, k.ID, "a quorum has space again")
	}
}

// catchUp does a linearizable read. Before that, the local store may be larger or smaller than the cluster's.
func (k *monitor) catchUp(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, k.Timeout)
	defer cancel()
	_, err := k.Node.Read(ctx, balsa.Linearizable)
	return err == nil
}

func (k *monitor) raise(ctx context.Context) {
	alarm := k.ownAlarm()
	if k.Store.AlarmIs(alarm) || time.Now().Before(k.raiseAfter) {
		return
	}
	text := "the store is full: the cluster rejects writes that add data. Delete keys and compact, or raise " +
		"--quota-backend-bytes"
	noAlarmText := "the store of this member is full: this member rejects writes that add data, but failed to " +
		"raise the NOSPACE alarm"
	size := k.Store.Size()
	details := []any{"size-bytes", size, "quota-bytes", k.Effective(size)}
	if r := k.Disk.Status(); r.IsInsufficient() && k.isNeeded.Load() {
		text, noAlarmText, details = diskFullText, diskFullNoAlarmText, r.LogAttrs()
	}
	if err := k.Alarms.Set(ctx, alarm); err != nil {
		k.raiseAfter = time.Now().Add(alarmRetryInterval)
		text = noAlarmText
		details = append(details, "error", err)
	}
	k.Logger.Error(text, details...)
}

func (k *monitor) disarm(ctx context.Context, member uint64, reason string) {
	alarm := k.ownAlarm()
	alarm.Member, alarm.Off = member, true
	if err := k.Alarms.Set(ctx, alarm); err != nil {
		k.Logger.Debug("failed to disarm NOSPACE alarm; will retry", "member-id", etcdapi.HexID(member), "error",
			err)
		return
	}
	k.Logger.Info("disarmed NOSPACE alarm: "+reason, "member-id", etcdapi.HexID(member))
}

// disarmOthers disarms, on the leader, the quota alarms of members that are removed or unreachable. If such a member
// returns and is still full, it raises its alarm again.
func (k *monitor) disarmOthers(ctx context.Context) {
	if len(k.Store.QuotaAlarms()) == 0 {
		k.alarmed = nil
		return
	}
	st := k.Node.Status()
	if st.Leader != st.ID {
		k.alarmed = nil
		return
	}
	alarmed := map[uint64]alarmedPeer{}
	for _, id := range k.Store.QuotaAlarms() {
		isMember := slices.ContainsFunc(st.Members, func(m node.Member) bool { return uint64(m.ID) == id })
		isActive := func(p node.PeerStatus) bool { return uint64(p.ID) == id && p.Active }
		peer := k.alarmed[id]
		switch {
		case id == k.ID:
		case !isMember:
			k.disarm(ctx, id, "its member was removed")
		case slices.ContainsFunc(st.Peers, isActive):
			peer.unreachableSince = time.Time{}
			if peer.quotaBytes == 0 {
				space, _ := k.askPeer(ctx, balsa.NodeID(id)) // the next check asks again
				peer.quotaBytes = space.QuotaBytes
			}
		case peer.unreachableSince.IsZero():
			peer.unreachableSince = time.Now()
		case time.Since(peer.unreachableSince) >= k.disarmDelay(peer):
			k.disarm(ctx, id, "its member is unreachable")
		}
		alarmed[id] = peer
	}
	k.alarmed = alarmed
}

// disarmDelay returns how long the alarm of an unreachable member stays. A quota must hold while its member restarts.
// But a quorum runs without that member's disk, and each voter that is short of space raises an alarm of its own.
func (k *monitor) disarmDelay(peer alarmedPeer) time.Duration {
	if isWellBelow(k.Store.Size(), cmp.Or(peer.quotaBytes, k.Limit())) {
		return recoveredFor
	}
	return unreachableTimeout
}
