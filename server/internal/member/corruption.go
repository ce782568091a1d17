package member

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/status"
)

// Members that have applied the same log have the same keys. Two checks compare the keys by a hash: the leader's,
// which runs at intervals if the configuration says so, and that of a member that starts, before it serves
// clients. A member that cannot be compared is unknown. It counts neither as equal nor as different.

const (
	// compareTimeout is how long a comparison waits for other members, beside the time for their hashes.
	compareTimeout = time.Minute
	// StartCompareTimeout is the same for a member that starts.
	StartCompareTimeout = 10 * time.Second
	// slowerHash is how many times as long as this member's hash that of another may take. Each reads all of its keys
	// for it, so with a fixed time large stores would never be compared.
	slowerHash = 3
	// comparisonsMax is how often the members are compared at most, if one compacts in between each time.
	comparisonsMax = 3
)

// memberHash is a member's answer, or why there is none.
type memberHash struct {
	member balsa.NodeID
	kv.HashKVResponse
	err     error
	reached bool // it runs: it has answered, be it with an error
}

// comparison is the result of comparing the members.
type comparison struct {
	revision  int64
	Same      []balsa.NodeID // the majority of all members, or all that could be compared
	differing []balsa.NodeID // those that differ from same; without a majority all that could be compared
	unknown   []memberHash   // with the reason in err
}

// judge compares hashes with the first, which is this member's own. A hash of another revision, or made after
// another compaction, says nothing.
func judge(all []memberHash) comparison {
	own := all[0]
	c := comparison{revision: own.HashRevision}
	groups := map[uint32][]balsa.NodeID{}
	for _, m := range all {
		switch {
		case m.err == nil && m.HashRevision != own.HashRevision:
			m.err = fmt.Errorf("it has answered for revision %d", m.HashRevision)
		case m.err == nil && m.CompactRevision != own.CompactRevision:
			m.err = fmt.Errorf("its last compaction is at revision %d, and not %d",
				m.CompactRevision, own.CompactRevision)
		}
		if m.err != nil {
			c.unknown = append(c.unknown, m)
			continue
		}
		groups[m.Hash] = append(groups[m.Hash], m.member)
	}
	for _, members := range groups {
		if len(groups) == 1 || len(members) > len(all)/2 {
			c.Same = members
		} else {
			c.differing = append(c.differing, members...)
		}
	}
	slices.Sort(c.differing)
	return c
}

// split reports whether members differ and no majority tells which are right.
func (c comparison) split() bool { return len(c.differing) > 0 && len(c.Same) == 0 }

// Compare compares all members at a revision that this member has. Revision 0 stands for the latest. All begin at once:
// after a long hash a compaction may have passed the revision. It waits for the others as long as patience says, and
// as their hashes take.
func (s *Member) Compare(ctx context.Context, revision int64, patience time.Duration) (comparison, error) {
	if revision == 0 {
		revision, _ = s.Store.Revision()
	}
	st := s.Node.Status()
	all := []memberHash{{member: st.ID}}
	for _, m := range st.Members {
		if m.ID != st.ID {
			all = append(all, memberHash{member: m.ID})
		}
	}
	asking, cancel := context.WithCancel(ctx)
	var asked sync.WaitGroup
	defer asked.Wait()
	defer cancel()
	for i := range all[1:] {
		asked.Go(func() { all[i+1].ask(asking, s.Peers, revision) })
	}
	began := time.Now()
	own, err := s.LocalHashKV(ctx, revision)
	if err != nil {
		return comparison{}, err
	}
	all[0].HashKVResponse = own
	late := time.AfterFunc(patience+(slowerHash-1)*time.Since(began), cancel)
	defer late.Stop()
	asked.Wait()
	return judge(all), nil
}

func (m *memberHash) ask(ctx context.Context, p raftnode.Peers, revision int64) {
	conn, err := p.Conn(m.member)
	if err != nil {
		m.err = err
		return
	}
	got, err := pb.NewMaintenanceClient(conn).HashKV(ctx, &pb.HashKVRequest{Revision: revision})
	if c, ok := conn.(*raftnode.PeerConn); ok && err != nil {
		err = c.Explain(err)
	}
	_, isStatus := status.FromError(err)
	m.err, m.reached = err, isStatus
	m.HashKVResponse = kv.HashKVResponse{
		Hash: got.GetHash(), HashRevision: got.GetHashRevision(), CompactRevision: got.GetCompactRevision(),
	}
}

// watchCorruption compares the members at the configured intervals while this member leads.
func (s *Member) watchCorruption(ctx context.Context) {
	latest, stopLatest := every(s.Config.CorruptCheckInterval)
	defer stopLatest()
	compactions, stopCompactions := every(s.Config.CompactHashCheckInterval)
	defer stopCompactions()
	var compared int64 // the last compaction at which all members were compared
	for {
		select {
		case <-latest:
			if s.isLeader() {
				s.CheckMembers(ctx, 0)
			}
		case <-compactions:
			if _, compacted := s.Store.Revision(); compacted > compared && s.isLeader() &&
				s.CheckMembers(ctx, compacted) {
				compared = compacted
			}
		case <-ctx.Done():
			return
		}
	}
}

// every returns a clock that ticks at the interval. With interval 0 it never ticks.
func every(interval time.Duration) (<-chan time.Time, func()) {
	if interval <= 0 {
		return nil, func() {}
	}
	ticker := time.NewTicker(interval)
	return ticker.C, ticker.Stop
}

// CheckMembers compares the members, and raises an alarm for those that differ from the majority. It reports
// whether all members could be compared.
func (s *Member) CheckMembers(ctx context.Context, revision int64) bool {
	end := time.Now().Add(compareTimeout)
	var c comparison
	for range comparisonsMax {
		var err error
		if c, err = s.Compare(ctx, revision, time.Until(end)); err != nil {
			s.Config.Logger.Warn("the members were not compared", "error", err)
			return false
		}
		if len(c.unknown) == 0 || len(c.differing) > 0 || time.Now().After(end) {
			break
		}
	}
	s.report(ctx, c)
	return len(c.unknown) == 0
}

// report tells operators and clients the result of a comparison.
func (s *Member) report(ctx context.Context, c comparison) {
	log := s.Config.Logger
	for _, m := range c.unknown {
		log.Warn("a member was not compared with the others",
			"member", s.memberText(m.member), "revision", c.revision, "reason", m.err)
	}
	corrupt := c.differing
	switch {
	case c.split():
		log.Error("MEMBERS HAVE DIFFERENT DATA, and there is no majority that would say which are right: "+
			"stop the clients that write, save the data folders of all members, compare what they have, "+
			"and go on with the right one (\"A member has other data\" in docs/operating.md)",
			"members", s.memberTexts(c.differing), "revision", c.revision)
		corrupt = []balsa.NodeID{0} // etcd's way to say that no member is known to be right
	case len(c.differing) > 0:
		log.Error("A MEMBER HAS OTHER DATA THAN THE MAJORITY: replace it with \"balsa members replace\", "+
			"and look for faults of its disk and memory (\"A member has other data\" in docs/operating.md)",
			"corrupt", s.memberTexts(c.differing), "right", s.memberTexts(c.Same), "revision", c.revision)
	default:
		log.Debug("members were compared, and have the same data", "members", len(c.Same), "revision", c.revision)
	}
	for _, id := range corrupt {
		alarm := kv.Alarm{Type: kv.AlarmCorrupt, Member: uint64(id)}
		if err := s.SetAlarm(ctx, kv.AlarmRequest{Alarm: alarm}); err != nil {
			log.Error("there is no alarm yet of data that differ", "error", err)
		}
	}
}

// memberText names a member for people.
func (s *Member) memberText(id balsa.NodeID) string { return s.named("member " + id.Hex()) }

func (s *Member) memberTexts(ids []balsa.NodeID) string {
	var all []string
	for _, id := range ids {
		all = append(all, s.memberText(id))
	}
	return strings.Join(all, ", ")
}

// ErrCorrupt is why a member does not begin to serve clients.
var ErrCorrupt = errors.New("server: this member has other data than the others")

// CompareAtStart fails if this member has other data than most members. If no other member can be asked, it does
// not fail: after all members have stopped, the first to start would never begin.
func (s *Member) CompareAtStart(ctx context.Context) error {
	end := time.Now().Add(StartCompareTimeout)
	trying, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	log := s.Config.Logger
	for pause := publishPauseMin; ; pause = min(2*pause, publishPauseMax) {
		c, err := s.Compare(ctx, 0, time.Until(end))
		self := balsa.NodeID(s.Config.ID)
		switch {
		case err == nil && slices.Contains(c.differing, self):
			differing := slices.DeleteFunc(c.differing, func(id balsa.NodeID) bool { return id == self })
			others := cmp.Or(s.memberTexts(c.Same), s.memberTexts(differing))
			return fmt.Errorf("%w (%s, at revision %d), and does not serve it: its disk or memory may be faulty. "+
				"If the others are right, stop it, and let \"balsa members replace\" put a member with an empty "+
				"data folder in its place", ErrCorrupt, others, c.revision)
		case err == nil && len(c.Same) > 1 && s.Node.Behind() == nil:
			log.Info("this member has the same data as others", "members", len(c.Same), "revision", c.revision)
			return nil
		case err == nil && !c.anyAnswer():
			log.Info("no other member can be asked whether it has the same data")
			return nil
		}
		// This member lags, or another one has compacted meanwhile: try again.
		_, _ = s.Node.Read(trying, balsa.Monotonic)
		select {
		case <-time.After(pause):
		case <-trying.Done():
			log.Warn("it is unknown whether this member has the same data as others", "unknown", len(c.unknown))
			return nil
		}
	}
}

// anyAnswer reports whether another member has answered.
func (c comparison) anyAnswer() bool {
	reached := func(m memberHash) bool { return m.reached }
	return len(c.Same)+len(c.differing) > 1 || slices.ContainsFunc(c.unknown, reached)
}
