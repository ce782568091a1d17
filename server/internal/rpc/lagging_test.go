package rpc

import (
	"context"
	"log/slog"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/member"
	"github.com/balsa-raft/balsa/server/internal/membudget"
	"github.com/balsa-raft/balsa/server/internal/metrics"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// lagging is a node, and its store, that has not applied the newest commands. It catches up when it gets a
// linearizable read, and by nothing else.
type lagging struct {
	raftnode.Node
	raftnode.Store
	before, now world
	changes     []balsa.Change // that were asked for
	refuse      func() error   // the first change
	proposed    []kv.Command
	caughtUp    bool
}

// world is the members, and what they have published.
type world struct {
	members   []balsa.Member
	published []kv.MemberAttributes
}

func (l *lagging) world() *world {
	if l.caughtUp {
		return &l.now
	}
	return &l.before
}

func (l *lagging) Read(_ context.Context, level balsa.Level) (balsa.Index, error) {
	l.caughtUp = l.caughtUp || level == balsa.Linearizable
	return 1, nil
}

func (l *lagging) Status() balsa.Status {
	return balsa.Status{ID: 1, Leader: 2, Members: l.world().members}
}
func (l *lagging) Members() []kv.MemberAttributes { return l.world().published }
func (l *lagging) Level() int                     { return kv.LevelMax }
func (l *lagging) Done() <-chan struct{}          { return nil }

func (l *lagging) Propose(_ context.Context, c kv.Command) (balsa.Result[kv.Response], error) {
	l.proposed = append(l.proposed, c)
	return balsa.Result[kv.Response]{}, nil
}

// ChangeMembers makes the change at once, unless it is to be refused.
func (l *lagging) ChangeMembers(_ context.Context, c balsa.Change) error {
	l.changes = append(l.changes, c)
	if refuse := l.refuse; refuse != nil {
		l.refuse = nil
		return refuse()
	}
	l.now.members = c.Members
	return nil
}

// member returns a member that runs on l.
func (l *lagging) member() *member.Member {
	config := member.Config{ID: 1, Name: "one", MaxLearners: 1, MaxTxnOps: 128, Logger: slog.New(slog.DiscardHandler)}
	return &member.Member{
		Config: config, Node: l, Store: l, View: member.NewView(l), Metrics: &metrics.Metrics{},
		Budget:  &membudget.Budget{},
		Timeout: patience,
	}
}

// three returns members 1 to 3. A member that lags does not know the third one yet.
func three(third balsa.Member) (before, now world) {
	now.members = []balsa.Member{{ID: 1, Address: "one:1"}, {ID: 2, Address: "two:1"}, third}
	now.published = []kv.MemberAttributes{{ID: 1, Name: "one"}, {ID: 2, Name: "two"}, {ID: 3, Name: "three"}}
	return world{now.members[:2], now.published[:2]}, now
}

// RangeContext and ReadTxnContext count the members.
func (l *lagging) RangeContext(context.Context, kv.RangeRequest) (kv.RangeResponse, error) {
	return kv.RangeResponse{Count: int64(len(l.world().members))}, nil
}

func (l *lagging) ReadTxnContext(ctx context.Context, _ kv.TxnRequest) (kv.TxnResponse, error) {
	r, err := l.RangeContext(ctx, kv.RangeRequest{})
	return kv.TxnResponse{Responses: []kv.OpResponse{{Range: &r}}}, err
}

func (*lagging) Measure(context.Context, kv.Op, int64) (built, encoded int64) { return 0, 0 }

// TestReadsAtAServerThatLags: a linearizable read sees what was written elsewhere before it, whatever this server
// has applied.
func TestReadsAtAServerThatLags(t *testing.T) {
	t.Parallel()
	key := &pb.RangeRequest{Key: []byte("a")}
	for what, read := range map[string]func(*clusterService) (int64, error){
		"range": func(s *clusterService) (int64, error) {
			r, err := (&KVService{Member: s.Member}).Range(t.Context(), key)
			return r.GetCount(), err
		},
		"transaction": func(s *clusterService) (int64, error) {
			op := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: key}}
			r, err := (&KVService{Member: s.Member}).Txn(t.Context(), &pb.TxnRequest{Success: []*pb.RequestOp{op}})
			if err != nil {
				return 0, err
			}
			return r.Responses[0].GetResponseRange().Count, nil
		},
		"members": func(s *clusterService) (int64, error) {
			r, err := s.MemberList(t.Context(), &pb.MemberListRequest{Linearizable: true})
			return int64(len(r.GetMembers())), err
		},
	} {
		l := &lagging{}
		l.before, l.now = three(balsa.Member{ID: 3, Address: "three:1"})
		if n, err := read(&clusterService{Member: l.member()}); n != 3 || err != nil {
			t.Errorf("%s: %d of 3, %v", what, n, err)
		}
	}
}
