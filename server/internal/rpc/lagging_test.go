package rpc

import (
	"log/slog"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/server/internal/member"
	"github.com/balsa-raft/balsa/server/internal/membudget"
	"github.com/balsa-raft/balsa/server/internal/metrics"
	"github.com/balsa-raft/balsa/server/internal/nodetest"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

type lagging struct{ nodetest.Lagging }

// member returns a member that runs on l.
func (l *lagging) member() *member.Member {
	config := member.Config{ID: 1, Name: "one", MaxLearners: 1, MaxTxnOps: 128, Logger: slog.New(slog.DiscardHandler)}
	return &member.Member{
		Config: config, Node: l, Store: l, View: member.NewView(l), Metrics: &metrics.Metrics{},
		Budget:  &membudget.Budget{},
		Timeout: testTimeout,
	}
}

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
		l.Before, l.Now = nodetest.Three(balsa.Member{ID: 3, Address: "three:1"})
		if n, err := read(&clusterService{Member: l.member()}); n != 3 || err != nil {
			t.Errorf("%s: %d of 3, %v", what, n, err)
		}
	}
}
