package member

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/wakeup"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/resources"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// Each member enforces a limit for its store and one for its disk (see package resources). It rejects a write that does
// not fit before proposing it, and raises the NOSPACE alarm. Then every member rejects writes that grow the store;
// otherwise members with more space would still fill this one. While a 0.1.0 member prevents alarms, each member
// enforces only its own limit.
//
// The member disarms its alarm when space is available again. If the member is gone, the leader disarms it.

// quota is this member's storage limit. A quotaMonitor raises and disarms the alarm.
type quota struct {
	Limit      int64           // in bytes, never 0
	unlimited  bool            // no write is rejected
	Disk       *resources.Disk // its free space is a limit too
	rejections chan chan struct{}
}

const (
	// quotaCheckInterval is how often the store's size is compared with its limit.
	quotaCheckInterval = 200 * time.Millisecond
	// The alarm is disarmed once the store has been at most recoveredPercent full for recoveredFor. Without this
	// hysteresis it would flap with each write.
	recoveredPercent = 90
	recoveredFor     = 5 * time.Second
	// unreachableTimeout is how long a member must be unreachable before the leader disarms its alarm. A restart takes
	// less.
	unreachableTimeout = time.Minute
	// alarmRetryInterval is the pause after a failed attempt to raise the alarm. Rejected writers wait for each
	// attempt.
	alarmRetryInterval = 10 * time.Second
)

// quotaWarnings are the percentages of the limit at which operators are warned. A warning is repeated only after the
// store has fallen warnHysteresis percent below it.
var quotaWarnings = []int64{90, 80}

const warnHysteresis = 5

// newQuota derives the limit from Config.QuotaBackendBytes and the process's memory limit.
func newQuota(configured, memory int64) *quota {
	q := &quota{Limit: configured, Disk: &resources.Disk{}, rejections: make(chan chan struct{})}
	switch {
	case configured < 0:
		q.Limit, q.unlimited = memory, true
	case configured == 0:
		q.Limit = memory / 3 * 2 // the rest is for work on the store, and for garbage
	}
	return q
}

// quota returns the configured limit of the store and its disk.
func (c Config) quota() *quota {
	q := newQuota(c.QuotaBackendBytes, c.MemoryBytes)
	if c.OnDisk && c.QuotaBackendBytes <= 0 {
		q = newQuota(-1, math.MaxInt64) // only the disk limits the store
	}
	q.Disk = c.Disk
	return q
}

// Effective returns the size at which writes stop, given the store's current size: the limit, or less if the disk fills
// first. It is never 0, because alerts divide by it.
func (q *quota) Effective(size int64) int64 {
	if headroom, known := q.Disk.Headroom(); known {
		return min(q.Limit, max(1, size+headroom))
	}
	return q.Limit
}

func (q *quota) fits(size int64) bool { return q.unlimited || size <= q.Limit }

func (q *quota) hasRecovered(size int64) bool {
	return q.unlimited || size <= q.Limit/100*recoveredPercent
}

// checkQuota returns the client's error for a command that an alarm forbids or that does not fit, and so keeps it out
// of the log. If an alarm is raised afterwards, the store rejects the command.
func (s *Member) checkQuota(ctx context.Context, command kv.Command) error {
	kept := s.keptBytes(ctx, kv.Op{Put: command.Put, Txn: command.Txn})
	growth := command.Growth() + kept
	fits := func() bool {
		if growth == 0 {
			return true
		}
		diskStatus := s.Quota.Disk.Status()
		diskStatus.Needs += kept // the disk's reserve is for writes of the size of a request
		return s.Quota.fits(s.Store.Size()+growth) && !diskStatus.IsInsufficient()
	}
	if s.Store.Refuses(command) == nil && fits() {
		return nil
	}
	// The local state may be stale: the alarm may have been disarmed, or keys deleted.
	waiting, cancel := s.Deadline(ctx)
	defer cancel()
	if _, err := s.Node.Read(waiting, balsa.Linearizable); err != nil {
		return etcdapi.ReadError(ctx, err)
	}
	if err := s.Store.Refuses(command); err != nil {
		return etcdapi.StoreError(err)
	}
	if fits() {
		return nil
	}
	s.Quota.awaitAlarm(waiting)
	return rpctypes.ErrGRPCNoSpace
}

// keptBytes returns the size of the values that puts with ignore_value rewrite. A small request can rewrite gigabytes.
func (s *Member) keptBytes(ctx context.Context, op kv.Op) int64 {
	if op.Put != nil && op.Put.IgnoreValue {
		_, encoded := s.Store.Measure(ctx, kv.Op{Range: &kv.RangeRequest{Key: op.Put.Key}}, math.MaxInt64)
		return encoded
	}
	if op.Txn == nil {
		return 0
	}
	var branches [2]int64
	for i, ops := range [...][]kv.Op{op.Txn.Success, op.Txn.Failure} {
		for _, op := range ops {
			branches[i] += s.keptBytes(ctx, op)
		}
	}
	return max(branches[0], branches[1])
}

// awaitAlarm waits until the alarm is raised or cannot be raised, so that a rejected client finds it when it looks for
// the reason.
func (q *quota) awaitAlarm(ctx context.Context) {
	tried := make(chan struct{})
	select {
	case q.rejections <- tried:
	case <-ctx.Done():
		return
	}
	select {
	case <-tried:
	case <-ctx.Done():
	}
}

// quotaMonitor raises and disarms this member's NOSPACE alarm. On the leader it also disarms the alarms of members that
// cannot. It belongs to the goroutine of run.
type quotaMonitor struct {
	*Member
	warned         int64 // the highest of quotaWarnings that was logged
	recoveredSince time.Time
	raiseAfter     time.Time
	unreachable    map[uint64]time.Time // members with an alarm, and since when the leader has not heard from them
	disk           diskMonitor
}

func (k *quotaMonitor) run(ctx context.Context) {
	k.Config.Logger.Info("storage quota configured", "quota-bytes", k.Quota.Effective(k.Store.Size()),
		"refuses-writes", !k.Quota.unlimited)
	tick := time.NewTimer(wakeup.Until(quotaCheckInterval))
	defer tick.Stop()
	for {
		select {
		case tried := <-k.Quota.rejections:
			k.raise(ctx)
			close(tried)
			k.releaseWaiting()
		case <-tick.C:
			tick.Reset(wakeup.Until(quotaCheckInterval))
			k.warn()
			k.checkDisk()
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
func (k *quotaMonitor) releaseWaiting() {
	for {
		select {
		case tried := <-k.Quota.rejections:
			close(tried)
		default:
			return
		}
	}
}

// warn logs a warning when the store nears its limit.
func (k *quotaMonitor) warn() {
	if k.Quota.unlimited && k.Config.OnDisk {
		return // see checkDisk
	}
	size := k.Store.Size()
	percent, reached := int64(float64(size)/float64(k.Quota.Limit)*100), int64(0)
	if i := slices.IndexFunc(quotaWarnings, func(mark int64) bool { return percent >= mark }); i >= 0 {
		reached = quotaWarnings[i]
	}
	switch {
	case reached > k.warned:
		limit, consequence := "its quota", "When it is full, the cluster rejects writes that add data."
		if k.Quota.unlimited {
			limit = "the memory that this process may use"
			consequence = "No quota stops writes before the process runs out of memory."
		}
		text := fmt.Sprintf("the store uses %d %% of %s. %s Delete keys and compact, or raise the limit",
			percent, limit, consequence)
		k.Config.Logger.Warn(text, "size-bytes", size, "quota-bytes", k.Quota.Limit)
	case percent >= k.warned-warnHysteresis:
		return
	}
	k.warned = reached
}

// ownAlarm returns the request that raises this member's quota alarm.
func (k *quotaMonitor) ownAlarm() kv.AlarmRequest {
	return kv.AlarmRequest{Alarm: kv.Alarm{Type: kv.AlarmNoSpace, Member: k.Config.ID}, Quota: true}
}

// checkOwnAlarm raises the alarm if the store exceeds its limit, which writes through other members can cause, and
// disarms it when space is available. A learner never raises it, because the cluster does not depend on a learner.
func (k *quotaMonitor) checkOwnAlarm(ctx context.Context) {
	fits := func() bool {
		return k.View.Learner() || k.Quota.fits(k.Store.Size()) && !k.Quota.Disk.Refresh().IsInsufficient()
	}
	hasSpace := func() bool {
		return k.View.Learner() || k.Quota.hasRecovered(k.Store.Size()) && k.Quota.Disk.Refresh().IsAmple()
	}
	raised := slices.Contains(k.Store.QuotaAlarms(), k.Config.ID)
	switch {
	case !raised:
		k.recoveredSince = time.Time{}
		if !fits() && k.catchUp(ctx) && !fits() {
			k.raise(ctx)
		}
	case !hasSpace():
		k.recoveredSince = time.Time{}
	case k.recoveredSince.IsZero():
		k.recoveredSince = time.Now()
	case time.Since(k.recoveredSince) >= recoveredFor && k.catchUp(ctx) && hasSpace():
		k.disarm(ctx, k.Config.ID, "space is available again")
	}
}

// catchUp does a linearizable read. Before that, the local store may be larger or smaller than the cluster's.
func (k *quotaMonitor) catchUp(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, k.Timeout)
	defer cancel()
	_, err := k.Node.Read(ctx, balsa.Linearizable)
	return err == nil
}

func (k *quotaMonitor) raise(ctx context.Context) {
	alarm := k.ownAlarm()
	if k.Store.AlarmIs(alarm) || time.Now().Before(k.raiseAfter) {
		return
	}
	text := "the store is full: the cluster rejects writes that add data. Delete keys and compact, or raise " +
		"--quota-backend-bytes"
	noAlarmText := "the store of this member is full: this member rejects writes that add data, but failed to " +
		"raise the NOSPACE alarm"
	size := k.Store.Size()
	details := []any{"size-bytes", size, "quota-bytes", k.Quota.Effective(size)}
	if r := k.Quota.Disk.Status(); r.IsInsufficient() {
		text, noAlarmText, details = diskFullText, diskFullNoAlarmText, r.LogAttrs()
	}
	if err := k.SetAlarm(ctx, alarm); err != nil {
		k.raiseAfter = time.Now().Add(alarmRetryInterval)
		text = noAlarmText
		details = append(details, "error", err)
	}
	k.Config.Logger.Error(text, details...)
}

func (k *quotaMonitor) disarm(ctx context.Context, member uint64, reason string) {
	alarm := k.ownAlarm()
	alarm.Member, alarm.Off = member, true
	if err := k.SetAlarm(ctx, alarm); err != nil {
		k.Config.Logger.Debug("failed to disarm NOSPACE alarm; will retry", "member-id", etcdapi.HexID(member), "error",
			err)
		return
	}
	k.Config.Logger.Info("disarmed NOSPACE alarm: "+reason, "member-id", etcdapi.HexID(member))
}

// disarmOthers disarms, on the leader, the quota alarms of members that are removed or long unreachable. If such a
// member returns and is still full, it raises its alarm again.
func (k *quotaMonitor) disarmOthers(ctx context.Context) {
	st := k.Node.Status()
	unreachable := map[uint64]time.Time{}
	if st.Leader == st.ID {
		for _, id := range k.Store.QuotaAlarms() {
			isMember := slices.ContainsFunc(st.Members, func(m balsa.Member) bool { return uint64(m.ID) == id })
			isActive := func(p balsa.PeerStatus) bool { return uint64(p.ID) == id && p.Active }
			isHeard := id == k.Config.ID || slices.ContainsFunc(st.Peers, isActive)
			since, known := k.unreachable[id]
			switch {
			case !isMember:
				k.disarm(ctx, id, "its member was removed")
			case isHeard:
			case !known:
				unreachable[id] = time.Now()
			case time.Since(since) < unreachableTimeout:
				unreachable[id] = since
			default:
				k.disarm(ctx, id, "its member is unreachable")
			}
		}
	}
	k.unreachable = unreachable
}
