package alarms

import (
	"context"
	"math"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Each member enforces a limit for its store and one for its disk (see package platform). It rejects a write that does
// not fit before proposing it, and raises the NOSPACE alarm. Then every member rejects writes that grow the store;
// otherwise members with more space would still fill this one. Feature level 1 has no alarms, so there each
// member enforces only its own limit.
//
// A voter's disk counts only if the quorum needs it: see peers.go.
//
// The member disarms its alarm when its cause is gone. If the member is gone, the leader disarms it.
//
// The cluster does not depend on a replica, so a replica raises no alarm, and the voters' limits decide on its clients'
// writes. A voter raises its alarm as soon as those have filled it.

const (
	// quotaCheckInterval is how often the store's size is compared with its limit.
	quotaCheckInterval = 200 * time.Millisecond
	// The alarm is disarmed once the store has been at most recoveredPercent full for recoveredFor. Without this
	// hysteresis it would flap with each write.
	recoveredPercent = 90
	recoveredFor     = 5 * time.Second
	// unreachableTimeout is how long a member must be unreachable before the leader disarms an alarm that its quota
	// may have raised. A restart takes less.
	unreachableTimeout = time.Minute
	// alarmRetryInterval is the pause after a failed attempt to raise the alarm. Rejected writers wait for each
	// attempt.
	alarmRetryInterval = 10 * time.Second
)

// quotaWarnings are the percentages of the limit at which operators are warned. A warning is repeated only after the
// store has fallen warnHysteresis percent below it.
var quotaWarnings = []int64{90, 80}

const warnHysteresis = 5

// Effective returns the size at which writes stop, given the store's current size: the limit, or less if the disk fills
// first. It is never 0, because alerts divide by it.
func (s *Quota) Effective(size int64) int64 {
	if headroom, known := s.Disk.Headroom(); known {
		return min(s.Limit(), max(1, size+headroom))
	}
	return s.Limit()
}

func (s *Quota) fits(size int64) bool { return size <= s.Limit() }

func isWellBelow(size, quota int64) bool { return size <= quota/100*recoveredPercent }

// Check returns the client's error for a command that an alarm forbids or that does not fit, and so keeps it out
// of the log. If an alarm is raised afterwards, the store rejects the command.
func (s *Quota) Check(ctx context.Context, command kv.Command) error {
	kept := s.keptBytes(ctx, kv.Op{Put: command.Put, Txn: command.Txn})
	growth := command.Growth() + kept
	// The voters' reserves absorb writes of the size of a request, but not one that rewrites many values.
	isLarge := kept > int64(s.MaxRequestBytes)
	fits := func() bool {
		if growth == 0 || s.View.Learner() && !isLarge {
			return true
		}
		diskStatus := s.Disk.Status()
		diskStatus.Needs += kept // the disk's reserve is for writes of the size of a request
		lacksDisk := diskStatus.IsInsufficient() && (isLarge || s.isNeeded.Load())
		return s.fits(s.Store.Size()+growth) && !lacksDisk
	}
	if s.Store.Refuses(command) == nil && fits() {
		return nil
	}
	// The local state may be stale: the alarm may have been disarmed, or keys deleted.
	waiting, cancel := callctx.Deadline(ctx, s.Timeout)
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
	// A large write that only this member's disk cannot take must not stop the writes at the other members.
	if !s.fits(s.Store.Size()+growth) || s.isNeeded.Load() {
		s.awaitAlarm(waiting)
	}
	return rpctypes.ErrGRPCNoSpace
}

// keptBytes returns the size of the values that puts with ignore_value rewrite. A small request can rewrite gigabytes.
func (s *Quota) keptBytes(ctx context.Context, op kv.Op) int64 {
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
func (s *Quota) awaitAlarm(ctx context.Context) {
	tried := make(chan struct{})
	select {
	case s.rejections <- tried:
	case <-ctx.Done():
		return
	}
	select {
	case <-tried:
	case <-ctx.Done():
	}
}
