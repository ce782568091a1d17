package server

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/long"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/member"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// ownNode is a node that applies what is proposed to its own store at once.
type ownNode struct {
	raftnode.Node
	st     *kv.Store
	status atomic.Pointer[balsa.Status]
	fails  error

	connected atomic.Pointer[[]balsa.Connection]
	passedTo  atomic.Uint64 // whom the lead was handed over to
	compacted atomic.Int64  // how often
	closed    atomic.Bool
}

func (n *ownNode) Read(context.Context, balsa.Level) (balsa.Index, error) { return 1, nil }
func (n *ownNode) Status() balsa.Status                                   { return *n.status.Load() }
func (n *ownNode) CompactSoon()                                           { n.compacted.Add(1) }
func (n *ownNode) Connections() []balsa.Connection                        { return *n.connected.Load() }

func (n *ownNode) Transfer(_ context.Context, to balsa.NodeID) error {
	n.passedTo.Store(uint64(to))
	st := n.Status()
	st.Leader = to
	n.status.Store(&st)
	return nil
}

func (n *ownNode) Close() error {
	n.closed.Store(true)
	return nil
}

func (n *ownNode) Err() error {
	if n.closed.Load() {
		return balsa.ErrClosed
	}
	return nil
}

// connect sets which members the node is connected with.
func (n *ownNode) connect(to ...balsa.NodeID) {
	var all []balsa.Connection
	for _, id := range to {
		all = append(all, balsa.Connection{ID: id, Connected: true})
	}
	n.connected.Store(&all)
}

func (n *ownNode) set(leader balsa.NodeID, isLearner bool) {
	n.status.Store(&balsa.Status{
		ID: 1, Leader: leader, FirstIndex: 1, Members: []balsa.Member{{ID: 1, Learner: isLearner}, {ID: 2}, {ID: 3}},
		Peers: []balsa.PeerStatus{{ID: 2, Active: true}, {ID: 3}},
	})
}

func (n *ownNode) Propose(_ context.Context, c kv.Command) (balsa.Result[kv.Response], error) {
	if n.fails != nil {
		return balsa.Result[kv.Response]{}, n.fails
	}
	return balsa.Result[kv.Response]{}, n.st.Apply(slices.Values([]balsa.Entry[kv.Command, kv.Response]{{Command: c}}))
}

// quotaTest is member 1 of several, which leads, with a quota of 100,000 bytes. Its clock is that of the synctest
// bubble.
type quotaTest struct {
	*testing.T
	*member.Member
	n    *ownNode
	said *bytes.Buffer
}

const testQuota = 100_000

// inQuotaTestOf lets prepare change the member first.
func inQuotaTestOf(t *testing.T, prepare func(*member.Member), test func(q *quotaTest)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := &ownNode{st: kv.New()}
		n.set(1, false)
		n.connect()
		// The store has the level from its first command on, so no member is asked.
		n.Propose(t.Context(), kv.Command{Alarm: &kv.AlarmRequest{Alarm: kv.Alarm{Type: kv.AlarmNoSpace}, Off: true}})
		said := &bytes.Buffer{}
		m := &member.Member{
			Config: member.Config{ID: 1, Logger: slog.New(slog.NewTextHandler(said, nil))}, Node: n, Store: n.st,
			View:   member.NewView(n),
			Levels: member.NewLevels(), Quota: member.NewQuota(testQuota, math.MaxInt64), Timeout: patience,
		}
		prepare(m)
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { (&member.QuotaMonitor{Member: m}).Run(ctx) })
		defer running.Wait()
		defer stop()
		test(&quotaTest{t, m, n, said})
	})
}

func (q *quotaTest) ask(member uint64, off, quota bool) {
	q.Helper()
	alarm := kv.AlarmRequest{Alarm: kv.Alarm{Type: kv.AlarmNoSpace, Member: member}, Off: off, Quota: quota}
	if err := q.SetAlarm(q.Context(), alarm); err != nil {
		q.Fatal(err)
	}
}

// mustBe checks which members have alarms after some time.
func (q *quotaTest) mustBe(after time.Duration, want ...uint64) {
	q.Helper()
	time.Sleep(after)
	synctest.Wait()
	var got []uint64
	for _, a := range q.Store.Alarms() {
		got = append(got, a.Member)
	}
	if !slices.Equal(got, want) {
		q.Errorf("%v later there are alarms of members %v, want %v\n%s", after, got, want, q.said)
	}
}

// TestFullCluster: the members have different quotas. The cluster fills up, also through the member with the
// larger quota. Reads and deletes go on, and a restart changes nothing. After a compaction, the space and the
// writes come back by themselves.
func TestFullCluster(t *testing.T) {
	long.Test(t)
	t.Parallel()
	configs := foundersOf(t, 3)
	var all []*testServer
	for i, c := range configs {
		c.QuotaBackendBytes = []int64{100_000_000, 1_000_000, -1}[i]
		configs[i] = c
		all = append(all, open(t, c))
	}
	for _, s := range all {
		<-s.Ready()
	}
	put := func(s *testServer, key string) error {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		_, err := pb.NewKVClient(s.conn).Put(ctx, &pb.PutRequest{Key: []byte(key), Value: make([]byte, 50_000)})
		return err
	}
	full := func(s *testServer) bool {
		err := put(s, "k")
		if err != nil && err.Error() != rpctypes.ErrGRPCNoSpace.Error() {
			t.Logf("a put fails: %v", err) // a leader may have changed
		}
		return err != nil && err.Error() == rpctypes.ErrGRPCNoSpace.Error()
	}
	eventually(t, "the cluster to be full", func() bool { return full(all[0]) })
	for i, s := range all {
		if !full(s) {
			t.Errorf("member %d takes a write", i)
		}
		if size := s.Store.Size(); size > 50_000_000 {
			t.Errorf("member %d has %d bytes", i, size)
		}
	}
	got, want := all[2].Store.Alarms(), (kv.Alarm{Type: kv.AlarmNoSpace, Member: configs[1].ID})
	if !slices.Equal(got, []kv.Alarm{want}) {
		t.Errorf("the alarms are %v, want %v", got, want)
	}

	if err := all[1].Server.Close(); err != nil {
		t.Fatal(err)
	}
	all[1] = open(t, configs[1])
	<-all[1].Ready()
	if !full(all[1]) {
		t.Error("after a restart the member takes a write")
	}
	c := caller{t, all[1].conn}
	if got := c.call("Range", `key:"k" keys_only:true`); !strings.Contains(got, "count:1") {
		t.Error(got)
	}
	if got := c.call("DeleteRange", `key:"k"`); !strings.Contains(got, "deleted:1") {
		t.Error(got)
	}
	current, _ := all[1].Store.Revision()
	c.call("Compact", fmt.Sprintf("revision:%d", current))
	for i, s := range all { // nobody writes
		eventually(t, fmt.Sprintf("the space of member %d", i), func() bool { return s.Store.Size() < 10_000 })
	}
	eventually(t, "a write to be taken", func() bool { return put(all[0], "new") == nil })
	if alarms := all[0].Store.Alarms(); len(alarms) > 0 {
		t.Errorf("there are still alarms: %v", alarms)
	}
}
