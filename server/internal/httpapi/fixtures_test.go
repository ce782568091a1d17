package httpapi

import (
	"context"
	"log/slog"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/member"
	"github.com/balsa-raft/balsa/server/internal/membudget"
	"github.com/balsa-raft/balsa/server/internal/metrics"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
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

// RangeContext and ReadTxnContext count the members.
func (l *lagging) RangeContext(context.Context, kv.RangeRequest) (kv.RangeResponse, error) {
	return kv.RangeResponse{Count: int64(len(l.world().members))}, nil
}

func (l *lagging) ReadTxnContext(ctx context.Context, _ kv.TxnRequest) (kv.TxnResponse, error) {
	r, err := l.RangeContext(ctx, kv.RangeRequest{})
	return kv.TxnResponse{Responses: []kv.OpResponse{{Range: &r}}}, err
}

func (*lagging) Measure(context.Context, kv.Op, int64) (built, encoded int64) { return 0, 0 }

// patience is how long a test waits for something that takes milliseconds on a machine with time for it.
const patience = 30 * time.Second
