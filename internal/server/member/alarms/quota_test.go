package alarms

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/member/levels"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/metrics"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// localNode is a node that immediately applies proposals to its own store.
type localNode struct {
	part.Node
	st     *kv.Store
	status atomic.Pointer[node.Status]
	fails  error

	connected     atomic.Pointer[[]node.Connection]
	transferredTo atomic.Uint64 // the target of the leadership transfer
	compacted     atomic.Int64  // calls of CompactSoon
	closed        atomic.Bool
	rtt           atomic.Int64
}

func (n *localNode) RTT(balsa.NodeID) rtt.Estimate { return rtt.Estimate(n.rtt.Load()) }

func (n *localNode) Read(context.Context, balsa.ReadConsistency) (balsa.Index, error) { return 1, nil }
func (n *localNode) Status() node.Status                                              { return *n.status.Load() }
func (n *localNode) CompactSoon()                                                     { n.compacted.Add(1) }
func (n *localNode) Connections() []node.Connection                                   { return *n.connected.Load() }

func (n *localNode) TransferLeadership(_ context.Context, to balsa.NodeID) error {
	n.transferredTo.Store(uint64(to))
	st := n.Status()
	st.Leader = to
	n.status.Store(&st)
	return nil
}

func (n *localNode) Close() error {
	n.closed.Store(true)
	return nil
}

func (n *localNode) Err() error {
	if n.closed.Load() {
		return balsa.ErrClosed
	}
	return nil
}

// connect sets which members the node is connected with.
func (n *localNode) connect(to ...balsa.NodeID) {
	var all []node.Connection
	for _, id := range to {
		all = append(all, node.Connection{ID: id, Connected: true})
	}
	n.connected.Store(&all)
}

// log sets how much was written to the log, and how large the last snapshot is.
func (n *localNode) log(written uint64, snapshot int64) {
	st := n.Status()
	st.LogWritten, st.SnapshotBytes = written, snapshot
	n.status.Store(&st)
}

func (n *localNode) set(leader balsa.NodeID, isLearner bool) {
	n.status.Store(&node.Status{
		ID: 1, Leader: leader, FirstIndex: 1, Members: []node.Member{{ID: 1, Learner: isLearner}, {ID: 2}, {ID: 3}},
		Peers: []node.PeerStatus{{ID: 2, Active: true}, {ID: 3}},
	})
}

func (n *localNode) Propose(_ context.Context, c kv.Command) (node.Result[kv.Response], error) {
	if n.fails != nil {
		return node.Result[kv.Response]{}, n.fails
	}
	return node.Result[kv.Response]{}, n.st.Apply(slices.Values([]balsa.Entry[kv.Command, kv.Response]{{Command: c}}))
}

// quotaTest is member 1 of several, and the leader, with a quota of 100,000 bytes. It uses the synctest bubble's clock.
type quotaTest struct {
	*testing.T
	*Quota
	n      *localNode
	logged *bytes.Buffer
}

const testQuota = 100_000

// inQuotaTest runs test while a monitor runs.
func inQuotaTest(t *testing.T, test func(q *quotaTest)) {
	t.Helper()
	inQuotaTestOf(t, func(*Quota) {}, test)
}

// inQuotaTestOf lets prepare change the member first.
func inQuotaTestOf(t *testing.T, prepare func(*Quota), test func(q *quotaTest)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := &localNode{st: memdisk.NewStore()}
		n.set(1, false)
		n.connect()
		// The store has the level from its first command on, so no member is asked.
		n.Propose(t.Context(), kv.Command{Alarm: &kv.AlarmRequest{Alarm: kv.Alarm{Type: kv.AlarmNoSpace}, Off: true}})
		said := &bytes.Buffer{}
		gate := levels.New(nodetest.Given{Node: n, Store: n.st}.Base())
		m := NewQuota(nodetest.Given{
			Settings: &settings.Settings{
				QuotaBackendBytes: testQuota, Timeout: testTimeout, ElectionTimeout: time.Second,
			},
			ID: 1, Logger: slog.New(slog.NewTextHandler(said, nil)), Disk: &platform.Disk{}, Node: n,
			Store: n.st, View: part.NewView(n, false), Metrics: new(metrics.Metrics),
			Health: &health.Signal{}, Peers: &fakePeers{},
		}.Base(), NewSetter(nodetest.Given{
			Settings: &settings.Settings{Timeout: testTimeout}, Node: n, Store: n.st,
		}.Base(), gate))
		prepare(m)
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { m.Run(ctx) })
		defer running.Wait()
		defer stop()
		test(&quotaTest{t, m, n, said})
	})
}

// fill sets the store's size to a percentage of the quota, even if the quota forbids it.
func (q *quotaTest) fill(percent int) {
	for _, c := range []kv.Command{
		{Put: &kv.PutRequest{Key: []byte("k"), Value: make([]byte, testQuota*percent/100-300)}},
		{Compact: &kv.CompactRequest{Revision: q.revision() + 1}},
	} {
		q.n.Propose(q.Context(), c)
	}
}

func (q *quotaTest) revision() int64 {
	current, _ := q.n.st.Revision()
	return current
}

func (q *quotaTest) setAlarm(member uint64, off, quota bool) {
	q.Helper()
	alarm := kv.AlarmRequest{Alarm: kv.Alarm{Type: kv.AlarmNoSpace, Member: member}, Off: off, Quota: quota}
	if err := q.Alarms.Set(q.Context(), alarm); err != nil {
		q.Fatal(err)
	}
}

// mustBe checks which members have alarms after some time.
func (q *quotaTest) mustBe(after time.Duration, want ...uint64) {
	q.Helper()
	time.Sleep(after)
	synctest.Wait()
	var got []uint64
	for _, a := range q.n.st.Alarms() {
		got = append(got, a.Member)
	}
	if !slices.Equal(got, want) {
		q.Errorf("%v later there are alarms of members %v, want %v\n%s", after, got, want, q.logged)
	}
}

// TestQuotaAlarmEndsByItself: the alarm is raised by the first write that does not fit, or when writes through other
// members have grown the store. It is disarmed once there has been free space for a while.
func TestQuotaAlarmEndsByItself(t *testing.T) {
	big := kv.Command{Put: &kv.PutRequest{Key: []byte("b"), Value: make([]byte, testQuota/10)}}
	inQuotaTest(t, func(q *quotaTest) {
		q.fill(95)
		if err := q.Check(q.Context(), kv.Command{Put: &kv.PutRequest{Key: []byte("b")}}); err != nil {
			q.Errorf("a write that fits was rejected: %v", err)
		}
		q.mustBe(2 * quotaCheckInterval)
		if err := q.Check(q.Context(), big); err != rpctypes.ErrGRPCNoSpace {
			q.Errorf("a write that does not fit returned %v", err)
		}
		q.mustBe(0, 1)
		if err := q.Check(q.Context(),
			kv.Command{DeleteRange: &kv.DeleteRangeRequest{Key: []byte("k")}}); err != nil {
			q.Errorf("a delete in a full store was rejected: %v", err)
		}
		q.mustBe(time.Hour, 1) // 95 % still counts as full
		if q.n.st.Trim() {
			q.Fatal("there is something to trim")
		}
		q.n.Propose(q.Context(), kv.Command{DeleteRange: &kv.DeleteRangeRequest{Key: []byte("k")}})
		q.n.Propose(q.Context(), kv.Command{Compact: &kv.CompactRequest{Revision: q.revision()}})
		q.mustBe(recoveredFor-quotaCheckInterval, 1)
		q.mustBe(3 * quotaCheckInterval)
		if err := q.Check(q.Context(), big); err != nil {
			q.Errorf("after the end of the alarm: %v", err)
		}
	})
	inQuotaTest(t, func(q *quotaTest) {
		q.fill(101)
		q.mustBe(2*quotaCheckInterval, 1)
		q.setAlarm(1, true, false) // an operator disarms it while the store is still full
		q.mustBe(2*quotaCheckInterval, 1)
	})
}

// TestAlarmByHandStays: an alarm that an operator has raised stays however much free space there is, even if the quota
// raises it too.
func TestAlarmByHandStays(t *testing.T) {
	inQuotaTest(t, func(q *quotaTest) {
		q.setAlarm(1, false, false)
		q.setAlarm(9, false, false) // not a member
		q.setAlarm(1, false, true)
		q.mustBe(time.Hour, 1, 9)
		if left := q.n.st.QuotaAlarms(); len(left) > 0 {
			q.Errorf("the quota still has alarms of %v", left)
		}
		put := kv.Command{Put: &kv.PutRequest{Key: []byte("b")}}
		if err := q.Check(q.Context(), put); err != rpctypes.ErrGRPCNoSpace {
			q.Errorf("under an alarm a write returned %v", err)
		}
		q.setAlarm(1, true, false)
		q.setAlarm(9, true, false)
		q.mustBe(0)
	})
}

// TestLeaderEndsAlarmsOfOthers: the alarm of a member that is removed, or long unreachable, does not block the cluster
// forever. A reachable member disarms its own alarm.
func TestLeaderEndsAlarmsOfOthers(t *testing.T) {
	inQuotaTest(t, func(q *quotaTest) {
		q.fill(95)
		q.n.set(2, false)
		q.setAlarm(2, false, true) // reachable
		q.setAlarm(3, false, true) // unreachable
		q.setAlarm(9, false, true) // not a member
		q.mustBe(time.Hour, 2, 3, 9)
		q.n.set(1, false)
		q.mustBe(2*quotaCheckInterval, 2, 3)
		q.mustBe(unreachableTimeout-3*quotaCheckInterval, 2, 3)
		q.n.set(2, false) // a new leader counts from zero
		q.mustBe(2*quotaCheckInterval, 2, 3)
		q.n.set(1, false)
		q.mustBe(unreachableTimeout-2*quotaCheckInterval, 2, 3)
		q.mustBe(4*quotaCheckInterval, 2)
		q.mustBe(time.Hour, 2)
	})
}

// TestQuotaWithoutAlarm: if the alarm cannot be raised, a member rejects writes by itself, and no client waits for
// the next attempt.
func TestQuotaWithoutAlarm(t *testing.T) {
	inQuotaTest(t, func(q *quotaTest) {
		q.fill(99)
		q.n.fails = errors.New("no log today")
		for range 100 {
			started := time.Now()
			put := kv.Command{Put: &kv.PutRequest{Key: []byte("b"), Value: make([]byte, testQuota)}}
			if err := q.Check(q.Context(), put); err != rpctypes.ErrGRPCNoSpace || time.Since(started) > 0 {
				q.Fatalf("%v after %v", err, time.Since(started))
			}
		}
		if n := strings.Count(q.logged.String(), "failed to raise"); n != 1 {
			q.Errorf("it is said %d times that there is no alarm\n%s", n, q.logged)
		}
		q.mustBe(0)
	})
}

// TestQuotaWarnings: each warning is logged once, and again only after the store has fallen well below its threshold.
func TestQuotaWarnings(t *testing.T) {
	inQuotaTest(t, func(q *quotaTest) {
		for _, step := range []struct{ percent, warnings int }{{79, 0}, {82, 1}, {79, 1}, {83, 1}, {92, 2}, {88, 2},
			{93, 2}, {84, 2}, {91, 3}, {20, 3}, {95, 4}} {
			q.fill(step.percent)
			q.mustBe(3 * quotaCheckInterval)
			if n := strings.Count(q.logged.String(), "% of its quota"); n != step.warnings {
				q.Errorf("at %d %% there have been %d warnings, want %d\n%s", step.percent, n, step.warnings, q.logged)
			}
		}
	})
}

// TestLearnersRaiseNoAlarm: a learner raises no alarm, because it would stop all other members.
func TestLearnersRaiseNoAlarm(t *testing.T) {
	inQuotaTest(t, func(q *quotaTest) {
		q.n.set(2, true)
		q.fill(150)
		q.mustBe(time.Minute)
		q.n.set(2, false)
		q.mustBe(2*quotaCheckInterval, 1)
		q.n.set(2, true)
		q.mustBe(recoveredFor + 2*quotaCheckInterval)
	})
}

func TestQuotaLimit(t *testing.T) {
	for _, test := range []struct{ configured, ceiling, limit int64 }{
		{0, 0, math.MaxInt64}, {-1, 0, math.MaxInt64}, {1000, 0, 1000}, {1000, 2000, 1000}, {1000, 600, 600},
		{-1, 600, 600},
	} {
		q := NewQuota(nodetest.Given{Settings: &settings.Settings{QuotaBackendBytes: test.configured}}.Base(), nil)
		q.SetCeiling(test.ceiling)
		if q.Limit() != test.limit || q.fits(math.MaxInt64) != (test.limit == math.MaxInt64) || !q.fits(500) {
			t.Errorf("%+v: the limit is %d", test, q.Limit())
		}
	}
	if n := platform.MemoryBytes(); n < 64<<20 || n == math.MaxInt64 {
		t.Errorf("this process may use %d bytes", n)
	}
}

// TestEffectiveQuota fills a model of a disk. The reported quota is always the size at which writes stop.
func TestEffectiveQuota(t *testing.T) {
	const step = 1 << 20
	for _, test := range []struct{ total, configured int64 }{
		{200 << 20, 0}, {2 << 30, -1}, {1 << 30, 8 << 30}, {1 << 30, 50 << 20},
	} {
		size := int64(step)
		d := &platform.Disk{Dir: t.TempDir(), StoreBytes: func() int64 { return size }}
		d.Measure = func(string) (platform.DiskSpace, error) {
			return platform.DiskSpace{Total: test.total, Free: test.total - size}, nil
		}
		s := &settings.Settings{QuotaBackendBytes: test.configured}
		q := NewQuota(nodetest.Given{Settings: s, Disk: d}.Base(), nil)
		var reported []int64
		for ; q.fits(size) && !d.Refresh().IsInsufficient(); size += step {
			reported = append(reported, q.Effective(size))
		}
		if low, high := slices.Min(reported), max(slices.Max(reported), q.Effective(size)); low < size-2*step ||
			high > size {
			t.Errorf("%+v: writes stop at %d, but the quota was between %d and %d", test, size, low, high)
		}
	}
}

// testTimeout is how long a test waits for something that takes milliseconds on an idle host.
const testTimeout = 30 * time.Second
