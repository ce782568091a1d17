package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/memory"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/membudget"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func rangeRequestOp(r *pb.RangeRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: r}}
}

func putRequestOp(key string, value []byte) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: value}}}
}

// nestedOps returns n transactions that each have op n times.
func nestedOps(n int, op *pb.RequestOp) []*pb.RequestOp {
	inner := &pb.TxnRequest{Success: slices.Repeat([]*pb.RequestOp{op}, n)}
	return slices.Repeat([]*pb.RequestOp{{Request: &pb.RequestOp_RequestTxn{RequestTxn: inner}}}, n)
}

// withRoom returns the server's KV service with a budget of its own, and the context of a call with that budget.
func (s *testServer) withRoom(t *testing.T, room int64) (*kvService, context.Context) {
	m, account := *s.member, &memory.Account{}
	m.budget = &membudget.Budget{}
	m.budget.SetRoom(room)
	account.Open(&m.budget.Budget)
	return &kvService{member: &m}, memory.With(t.Context(), account)
}

// TestLargeResponseOfASmallWrite: it is rejected before it has any effect, whether the value is there or comes with it.
func TestLargeResponseOfASmallWrite(t *testing.T) {
	t.Parallel()
	s := start(t, nil)
	value := make([]byte, 100<<10)
	if _, err := pb.NewKVClient(s.conn).Put(t.Context(), &pb.PutRequest{Key: []byte("k"), Value: value}); err != nil {
		t.Fatal(err)
	}
	before, _ := s.store.Revision()
	for _, key := range []string{"k", "new"} {
		service, ctx := s.withRoom(t, 32<<20)
		gets := nestedOps(32, rangeRequestOp(&pb.RangeRequest{Key: []byte(key)}))
		_, err := service.Txn(ctx, &pb.TxnRequest{Success: slices.Insert(gets, 0, putRequestOp("new", value))})
		if err = s.budget.ClientError(err); status.Code(err) != codes.ResourceExhausted ||
			!strings.Contains(err.Error(), "--memory") {
			t.Errorf("gets of %s: %v", key, err)
		}
	}
	if after, _ := s.store.Revision(); after != before {
		t.Errorf("the revision went from %d to %d", before, after)
	}
}

// unmeasured is a store whose keys are all written between the dry run and the command.
type unmeasured struct{ raftnode.Store }

func (unmeasured) Measure(context.Context, kv.Op, int64) (built, encoded int64) { return 0, 0 }

// TestDroppedResponse: a write whose response outgrows the memory has its whole effect, and an error that admits that.
func TestDroppedResponse(t *testing.T) {
	t.Parallel()
	s := start(t, nil)
	fill(t, s, 2000, 1)
	service, ctx := s.withRoom(t, 200<<10)
	service.store = unmeasured{s.store}
	_, err := service.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, PrevKv: true})
	if keys := s.store.Counts().Keys; err != rpctypes.ErrGRPCTimeout || keys != 0 {
		t.Errorf("%d keys are left: %v", keys, err)
	}
}

// TestKeptValuesCountForTheQuota: a put with ignore_value adds a version as large as the one before.
func TestKeptValuesCountForTheQuota(t *testing.T) {
	t.Parallel()
	config := testConfig(t)
	config.QuotaBackendBytes = 150 << 10
	client := pb.NewKVClient(openOver(t, config, func(st raftnode.Store) raftnode.Store { return st }).conn)
	if _, err := client.Put(t.Context(), &pb.PutRequest{Key: []byte("k"), Value: make([]byte, 100<<10)}); err != nil {
		t.Fatal(err)
	}
	keep := putRequestOp("k", nil)
	keep.GetRequestPut().IgnoreValue = true
	_, err := client.Txn(t.Context(), &pb.TxnRequest{Success: nestedOps(1, keep)})
	if !errors.Is(err, rpctypes.ErrGRPCNoSpace) {
		t.Error(err)
	}
}

// TestRescansAreBounded: many passes over the same keys are rejected, and any number of ranges side by side is not.
func TestRescansAreBounded(t *testing.T) {
	st := kv.New()
	s := &member{store: st}
	const keys = 4000
	for i := range keys {
		c := kv.Command{Put: &kv.PutRequest{Key: fmt.Appendf(nil, "/%04d", i)}}
		if i == 0 {
			c.Put.Value = make([]byte, 1<<20)
		}
		applyTo(t, st, c)
	}
	all := kv.Compare{Key: []byte("/"), RangeEnd: []byte{0}}
	value := kv.Compare{Key: []byte("/0000"), Target: kv.CompareValue}
	deleteAll := kv.Op{DeleteRange: &kv.DeleteRangeRequest{Key: []byte("/"), RangeEnd: []byte("0")}}
	nested := kv.Op{Txn: &kv.TxnRequest{Failure: slices.Repeat([]kv.Op{deleteAll}, 50)}}
	var apart []kv.Op
	for i := range keys {
		d := &kv.DeleteRangeRequest{Key: fmt.Appendf(nil, "/%04d", i), RangeEnd: fmt.Appendf(nil, "/%04d", i+2)}
		apart = append(apart, kv.Op{DeleteRange: d})
	}
	check := func(name string, txn kv.TxnRequest, rejected bool) {
		t.Helper()
		if err := s.checkRescans(t.Context(), &txn); (status.Code(err) == codes.ResourceExhausted) != rejected {
			t.Errorf("%s: %v", name, err)
		}
	}
	check("128 compares", kv.TxnRequest{Compare: slices.Repeat([]kv.Compare{all}, 128)}, false)
	check("deletes side by side", kv.TxnRequest{Success: apart}, false)
	check("2,000 compares", kv.TxnRequest{Compare: slices.Repeat([]kv.Compare{all}, 2000)}, true)
	check("compares of a large value", kv.TxnRequest{Compare: slices.Repeat([]kv.Compare{value}, 5000)}, true)
	check("nested deletes", kv.TxnRequest{Success: slices.Repeat([]kv.Op{nested}, 50)}, true)
	applyTo(t, st, kv.Command{DeleteRange: deleteAll.DeleteRange})
	check("compares of deleted keys", kv.TxnRequest{Compare: slices.Repeat([]kv.Compare{all}, 2000)}, true)
}

func applyTo(t *testing.T, st *kv.Store, c kv.Command) {
	t.Helper()
	if err := st.Apply(slices.Values([]balsa.Entry[kv.Command, kv.Response]{{Command: c}})); err != nil {
		t.Fatal(err)
	}
}
