package alarms

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

var runbook = manual.URL("docs/operate/troubleshooting.md#data-corruption-corrupt-alarm")

// Members that have applied the same log have the same keys. Two checks compare hashes of the keys: the leader's
// periodic check, if configured, and a member's initial check before it serves clients. A member that cannot be
// compared is unknown, and counts neither as equal nor as different.

const (
	// compareTimeout is how long a comparison waits for other members, in addition to their hashing time.
	compareTimeout = time.Minute
	// StartCompareTimeout is the same for the initial check.
	StartCompareTimeout = 10 * time.Second
	// hashTimeFactor is the hashing time allowed to other members, as a multiple of this member's. Hashing reads all
	// keys, so with a fixed timeout large stores would never be compared.
	hashTimeFactor = 3
	// comparisonsMax bounds the attempts to compare the members, which a concurrent compaction can invalidate.
	comparisonsMax = 3
	// splitPause is how long a lagging member gets to catch up if its hash would decide which member is corrupt.
	splitPause = time.Second
	// startPauseMin and startPauseMax bound the pause between the attempts of the initial check.
	startPauseMin, startPauseMax = 50 * time.Millisecond, 2 * time.Second
)

// memberHash is a member's HashKV response or error.
type memberHash struct {
	member balsa.NodeID
	kv.HashKVResponse
	err       error
	reached   bool // the member responded, possibly with an error
	isReplica bool
}

// comparison is the result of comparing the members.
type comparison struct {
	revision  int64
	Same      []balsa.NodeID // the majority, or all comparable members if they agree
	differing []balsa.NodeID // members that differ from Same; without a majority, all comparable members
	unknown   []memberHash   // with the reason in err
}

// compareHashes compares hashes with the first, which is this member's. A hash with a different revision or compact
// revision is not comparable.
func compareHashes(all []memberHash) comparison {
	own := all[0]
	c := comparison{revision: own.HashRevision}
	groups := map[uint32][]balsa.NodeID{}
	for _, m := range all {
		switch {
		case m.err == nil && m.HashRevision != own.HashRevision:
			m.err = fmt.Errorf("it responded for revision %d", m.HashRevision)
		case m.err == nil && m.CompactRevision != own.CompactRevision:
			m.err = fmt.Errorf("its last compaction is at revision %d, not %d",
				m.CompactRevision, own.CompactRevision)
		}
		if m.err != nil {
			c.unknown = append(c.unknown, m)
			continue
		}
		groups[m.Hash] = append(groups[m.Hash], m.member)
	}
	for _, members := range groups {
		if len(groups) == 1 || isMajority(members, all) {
			c.Same = members
		} else {
			c.differing = append(c.differing, members...)
		}
	}
	slices.Sort(c.differing)
	return c
}

// isMajority leaves out the replicas, or a standby site that is down would prevent every majority. A single voter is no
// more likely to be right than its replicas.
func isMajority(group []balsa.NodeID, all []memberHash) bool {
	lead := 0
	for _, m := range all {
		switch {
		case m.isReplica:
		case slices.Contains(group, m.member):
			lead++
		default:
			lead--
		}
	}
	return lead > 0 && len(group) > 1
}

// split reports whether members differ and no majority agrees.
func (c comparison) split() bool { return len(c.differing) > 0 && len(c.Same) == 0 }

// Compare compares all members at a revision that this member has; 0 means the latest. All hash concurrently, because a
// compaction may pass the revision during a long hash. It waits for the others for timeout plus their hashing time.
func (s *CorruptionChecker) Compare(ctx context.Context, revision int64, timeout time.Duration) (comparison, error) {
	if revision == 0 {
		revision, _ = s.Store.Revision()
	}
	st := s.Node.Status()
	all := []memberHash{{member: st.ID}}
	for _, m := range st.Members {
		if h := (memberHash{member: m.ID, isReplica: etcdapi.IsReplica(m)}); m.ID == st.ID {
			all[0] = h
		} else {
			all = append(all, h)
		}
	}
	fetchCtx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	for i := range all[1:] {
		wg.Go(func() { all[i+1].fetch(fetchCtx, s.Peers, revision) })
	}
	started := time.Now()
	own, err := s.LocalHashKV(ctx, revision)
	if err != nil {
		return comparison{}, err
	}
	all[0].HashKVResponse = own
	timer := time.AfterFunc(timeout+(hashTimeFactor-1)*time.Since(started), cancel)
	defer timer.Stop()
	wg.Wait()
	return compareHashes(all), nil
}

func (m *memberHash) fetch(ctx context.Context, p part.Peers, revision int64) {
	conn, err := p.Conn(m.member)
	if err != nil {
		m.err = err
		return
	}
	got, err := pb.NewMaintenanceClient(conn).HashKV(ctx, &pb.HashKVRequest{Revision: revision})
	if c, ok := conn.(*part.PeerConn); ok && err != nil {
		err = c.Explain(err)
	}
	_, isStatus := status.FromError(err)
	m.err, m.reached = err, isStatus
	m.HashKVResponse = kv.HashKVResponse{
		Hash: got.GetHash(), HashRevision: got.GetHashRevision(), CompactRevision: got.GetCompactRevision(),
	}
}

// watchCorruption runs the periodic corruption checks while this member is the leader.
func (s *CorruptionChecker) watchCorruption(ctx context.Context) {
	latest, stopLatest := newTicker(s.CorruptCheckInterval)
	defer stopLatest()
	compactions, stopCompactions := newTicker(s.CompactHashCheckInterval)
	defer stopCompactions()
	var compared int64 // the last compaction at which all members were compared
	for {
		select {
		case <-latest:
			if s.View.IsLeader() {
				s.CheckMembers(ctx, 0)
			}
		case <-compactions:
			if _, compacted := s.Store.Revision(); compacted > compared && s.View.IsLeader() &&
				s.CheckMembers(ctx, compacted) {
				compared = compacted
			}
		case <-ctx.Done():
			return
		}
	}
}

// watchDivergence raises the CORRUPT alarm if the digests of members differ and no majority agrees. It does so once for
// each finding, or an operator could not disarm the alarm.
func (s *CorruptionChecker) watchDivergence(ctx context.Context) {
	ticks, stop := newTicker(2 * time.Second)
	defer stop()
	var raised, failed string
	for {
		select {
		case <-ticks:
		case <-ctx.Done():
			return
		}
		finding := node.ErrorText(s.Node.Status().Divergence)
		if finding == "" || finding == raised {
			raised = finding
			continue
		}
		// As in etcd, member ID 0 means that no member is known to be correct.
		if err := s.Alarms.Set(ctx, kv.AlarmRequest{Alarm: kv.Alarm{Type: kv.AlarmCorrupt}}); err == nil {
			raised = finding
		} else if failed != finding {
			failed = finding
			s.Logger.Error("failed to raise CORRUPT alarm; will retry", "error", err)
		}
	}
}

// newTicker returns a ticker's channel and stop function. With interval 0 it never ticks.
func newTicker(interval time.Duration) (<-chan time.Time, func()) {
	if interval <= 0 {
		return nil, func() {}
	}
	ticker := time.NewTicker(interval)
	return ticker.C, ticker.Stop
}

// CheckMembers compares the members, and raises an alarm for those that differ from the majority. It reports
// whether all members could be compared.
func (s *CorruptionChecker) CheckMembers(ctx context.Context, revision int64) bool {
	deadline := time.Now().Add(compareTimeout)
	var c comparison
	for range comparisonsMax {
		if c.split() {
			if !wakeup.Sleep(ctx, splitPause) {
				return false
			}
		}
		next, err := s.Compare(ctx, revision, time.Until(deadline))
		if c.split() && (err != nil || len(next.differing) == 0) {
			break // a retry that compares fewer members must not hide the difference
		}
		if c = next; err != nil {
			s.Logger.Warn("corruption check failed to run", "error", err)
			return false
		}
		if len(c.unknown) == 0 || len(c.differing) > 0 && !(c.split() && c.anyLagging()) || time.Now().After(deadline) {
			break
		}
	}
	s.report(ctx, c)
	return len(c.unknown) == 0
}

// report logs the result of a comparison, and raises the CORRUPT alarm if members differ.
func (s *CorruptionChecker) report(ctx context.Context, c comparison) {
	log := s.Logger
	for _, m := range c.unknown {
		log.Warn("corruption check skipped a member",
			"member", s.memberText(m.member), "revision", c.revision, "reason", m.err)
	}
	corrupt := c.differing
	switch {
	case c.split():
		log.Error("DATA CORRUPTION: members have different data and no majority agrees: stop all writers, save every "+
			"member's data directory, compare them, and continue with the correct one: see "+runbook,
			"members", s.memberTexts(c.differing), "revision", c.revision)
		corrupt = []balsa.NodeID{0} // as in etcd: no member is known to be correct
	case len(c.differing) > 0:
		log.Error("DATA CORRUPTION: a member's data differs from the majority: run \"balsa doctor\" for the "+
			"next steps, and check its disk and memory: see "+runbook,
			"corrupt", s.memberTexts(c.differing), "right", s.memberTexts(c.Same), "revision", c.revision)
	default:
		log.Debug("corruption check passed", "members", len(c.Same), "revision", c.revision)
	}
	for _, id := range corrupt {
		alarm := kv.Alarm{Type: kv.AlarmCorrupt, Member: uint64(id)}
		if err := s.Alarms.Set(ctx, kv.AlarmRequest{Alarm: alarm}); err != nil {
			log.Error("failed to raise CORRUPT alarm", "error", err)
		}
	}
}

// memberText names a member for log messages.
func (s *CorruptionChecker) memberText(id balsa.NodeID) string {
	return etcdapi.WithMemberNames(s.Store, "member "+id.Hex())
}

func (s *CorruptionChecker) memberTexts(ids []balsa.NodeID) string {
	var all []string
	for _, id := range ids {
		all = append(all, s.memberText(id))
	}
	return strings.Join(all, ", ")
}

// ErrCorrupt reports that the initial corruption check failed.
var ErrCorrupt = errors.New("server: this member's data differs from that of other members")

// CompareAtStart fails if this member's data differs from the majority's. It succeeds if no other member is reachable.
// Otherwise the first member to start after a full outage would never serve.
func (s *CorruptionChecker) CompareAtStart(ctx context.Context) error {
	deadline := time.Now().Add(s.RTT().Timeout(StartCompareTimeout, rtt.Procedure))
	checkCtx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	log := s.Logger
	for pause := startPauseMin; ; pause = min(2*pause, startPauseMax) {
		c, err := s.Compare(ctx, 0, time.Until(deadline))
		self := balsa.NodeID(s.ID)
		switch {
		case err == nil && slices.Contains(c.differing, self):
			differing := slices.DeleteFunc(c.differing, func(id balsa.NodeID) bool { return id == self })
			others := cmp.Or(s.memberTexts(c.Same), s.memberTexts(differing))
			return fmt.Errorf("%w (%s, at revision %d), so it does not serve clients: its disk or memory may be "+
				`faulty. Keep its data directory, and run "balsa doctor"`, ErrCorrupt, others, c.revision)
		case err == nil && len(c.Same) > 1 && s.Node.CheckCaughtUp() == nil:
			log.Info("initial corruption check passed", "members", len(c.Same), "revision", c.revision)
			return nil
		case err == nil && !c.anyResponded():
			log.Info("initial corruption check skipped: no other member is reachable")
			return nil
		}
		// This member lags, or another one has compacted meanwhile: try again.
		_, _ = s.Node.Read(checkCtx, balsa.Monotonic)
		if !wakeup.Sleep(checkCtx, pause) {
			log.Warn("initial corruption check timed out without a result", "unknown", len(c.unknown))
			return nil
		}
	}
}

// anyResponded reports whether another member responded.
func (c comparison) anyResponded() bool {
	return len(c.Same)+len(c.differing) > 1 || c.anyLagging()
}

// anyLagging reports whether a member responded, but could not be compared.
func (c comparison) anyLagging() bool {
	return slices.ContainsFunc(c.unknown, func(m memberHash) bool { return m.reached })
}
