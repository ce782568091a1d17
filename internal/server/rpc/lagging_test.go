package rpc

import (
	"log/slog"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/metrics"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

type lagging struct{ nodetest.Lagging }

// member returns a member that runs on l.
func (l *lagging) member() *member.Member {
	l.Store = memdisk.NewStore()
	return member.New(member.Config{Setup: part.Setup{
		Settings: &settings.Settings{
			Name: "one", MaxLearners: 1, MaxTxnOps: 128, MemoryBytes: 1 << 30, Timeout: testTimeout,
		},
		Identity: settings.Identity{ID: 1},
		Deps:     settings.Deps{Logger: slog.New(slog.DiscardHandler)},
		Metrics:  metrics.New(false), Health: &health.Signal{},
	}}, l, l, nil, nil)
}

// TestReadsAtAServerThatLags: a linearizable read sees what was written elsewhere before it, whatever this server
// has applied.
func TestReadsAtAServerThatLags(t *testing.T) {
	t.Parallel()
	key := &pb.RangeRequest{Key: []byte("a")}
	for what, read := range map[string]func(*member.Member) (int64, error){
		"range": func(m *member.Member) (int64, error) {
			r, err := NewKVService(m).Range(t.Context(), key)
			return r.GetCount(), err
		},
		"transaction": func(m *member.Member) (int64, error) {
			op := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: key}}
			r, err := NewKVService(m).Txn(t.Context(), &pb.TxnRequest{Success: []*pb.RequestOp{op}})
			if err != nil {
				return 0, err
			}
			return r.Responses[0].GetResponseRange().Count, nil
		},
		"members": func(m *member.Member) (int64, error) {
			r, err := newClusterService(m).MemberList(t.Context(), &pb.MemberListRequest{Linearizable: true})
			return int64(len(r.GetMembers())), err
		},
	} {
		l := &lagging{}
		l.Before, l.Now = nodetest.Three(node.Member{ID: 3, Address: "three:1"})
		if n, err := read(l.member()); n != 3 || err != nil {
			t.Errorf("%s: %d of 3, %v", what, n, err)
		}
	}
}
