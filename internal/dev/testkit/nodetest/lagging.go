// Package nodetest has a fake Raft node and store, for the tests of the server's packages.
package nodetest

import (
	"context"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/proposaltag"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Lagging is a node, and its store, that has not applied the newest commands. Only a linearizable read makes it catch
// up.
type Lagging struct {
	part.Node
	part.Store
	Before, Now Cluster       // its state before and after it catches up
	Changes     []node.Change // the requested changes
	Reject      func() error  // if set, rejects the next change
	Proposed    []kv.Command
	CaughtUp    bool
}

// Cluster is the members, and the attributes that they have published.
type Cluster struct {
	Members   []node.Member
	Published []kv.MemberAttributes
}

// Three returns members 1 to 3. A lagging member does not know the third one yet.
func Three(third node.Member) (before, now Cluster) {
	now.Members = []node.Member{{ID: 1, Address: "one:1"}, {ID: 2, Address: "two:1"}, third}
	now.Published = []kv.MemberAttributes{{ID: 1, Name: "one"}, {ID: 2, Name: "two"}, {ID: 3, Name: "three"}}
	return Cluster{now.Members[:2], now.Published[:2]}, now
}

func (l *Lagging) cluster() *Cluster {
	if l.CaughtUp {
		return &l.Now
	}
	return &l.Before
}

func (l *Lagging) Read(_ context.Context, level balsa.ReadConsistency) (balsa.Index, error) {
	l.CaughtUp = l.CaughtUp || level == balsa.Linearizable
	return 1, nil
}

func (l *Lagging) Status() node.Status {
	return node.Status{ID: 1, Leader: 2, Members: l.cluster().Members}
}
func (l *Lagging) Members() []kv.MemberAttributes { return l.cluster().Published }
func (l *Lagging) Level() int                     { return kv.LevelMax }
func (l *Lagging) Done() <-chan struct{}          { return nil }

func (l *Lagging) Propose(_ context.Context, c kv.Command) (node.Result[kv.Response], error) {
	l.Proposed = append(l.Proposed, c)
	return node.Result[kv.Response]{}, nil
}

func (l *Lagging) ProposeTagged(
	ctx context.Context, c kv.Command, _ *proposaltag.Tag,
) (node.Result[kv.Response], error) {
	return l.Propose(ctx, c)
}

// ChangeMembers applies the change at once, unless Reject is set.
func (l *Lagging) ChangeMembers(_ context.Context, c node.Change) error {
	l.Changes = append(l.Changes, c)
	if reject := l.Reject; reject != nil {
		l.Reject = nil
		return reject()
	}
	l.Now.Members = c.Members
	return nil
}

// RangeContext, ReadTxnContext and ReadSmallTxn count the members.
func (l *Lagging) RangeContext(context.Context, kv.RangeRequest) (kv.RangeResponse, error) {
	return kv.RangeResponse{Count: int64(len(l.cluster().Members))}, nil
}

func (l *Lagging) ReadTxnContext(ctx context.Context, _ kv.TxnRequest) (kv.TxnResponse, error) {
	r, err := l.RangeContext(ctx, kv.RangeRequest{})
	return kv.TxnResponse{Responses: []kv.OpResponse{{Range: &r}}}, err
}

func (l *Lagging) ReadSmallTxn(ctx context.Context, r kv.TxnRequest, _ int64) (kv.TxnResponse, error) {
	return l.ReadTxnContext(ctx, r)
}

func (*Lagging) Measure(context.Context, kv.Op, int64) (built, encoded int64) { return 0, 0 }
