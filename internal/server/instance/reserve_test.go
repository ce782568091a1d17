package instance

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/writes"
	"github.com/balsa-raft/balsa/internal/server/rpc"
	"github.com/balsa-raft/balsa/internal/store/kv"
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

// withCapacity returns the server's KV service with a budget of its own, and the context of a call with that budget.
func (s *testServer) withCapacity(t *testing.T, capacity int64) (*rpc.KVService, context.Context) {
	return s.withCapacityOver(t, capacity, s.Store)
}

// withCapacityOver is withCapacity with the store that measures the responses.
func (s *testServer) withCapacityOver(
	t *testing.T, capacity int64, st admit.Measurer,
) (*rpc.KVService, context.Context) {
	m, account := *s.Member, &budget.Account{}
	m.Budget = &admit.Budget{Clients: m.Clients}
	m.Responses = &admit.Reserver{Budget: m.Budget, Clients: m.Clients, Store: st, Logger: m.Logger}
	m.Writes = writes.New(m.Base, m.Writes.Parts)
	m.Writes.Budget, m.Writes.Responses = m.Budget, m.Responses
	m.Budget.SetCapacity(capacity)
	account.Open(&m.Budget.Budget, nil)
	return rpc.NewKVService(&m), budget.With(t.Context(), account)
}

// TestLargeResponseOfASmallWrite: it is rejected before it has any effect, whether the value is stored or in the
// request.
func TestLargeResponseOfASmallWrite(t *testing.T) { simulate(t, testLargeResponseOfASmallWrite) }

func testLargeResponseOfASmallWrite(t *testing.T) {
	s := start(t, nil)
	value := make([]byte, 100<<10)
	if _, err := pb.NewKVClient(s.conn).Put(t.Context(), &pb.PutRequest{Key: []byte("k"), Value: value}); err != nil {
		t.Fatal(err)
	}
	before, _ := s.Store.Revision()
	for _, key := range []string{"k", "new"} {
		service, ctx := s.withCapacity(t, 32<<20)
		gets := nestedOps(32, rangeRequestOp(&pb.RangeRequest{Key: []byte(key)}))
		_, err := service.Txn(ctx, &pb.TxnRequest{Success: slices.Insert(gets, 0, putRequestOp("new", value))})
		if err = s.Budget.ClientError(err); status.Code(err) != codes.ResourceExhausted ||
			!strings.Contains(err.Error(), "--memory") {
			t.Errorf("gets of %s: %v", key, err)
		}
	}
	if after, _ := s.Store.Revision(); after != before {
		t.Errorf("the revision went from %d to %d", before, after)
	}
}

// unmeasured is a store whose keys are all written between the dry run and the command.
type unmeasured struct{ part.Store }

func (unmeasured) Measure(context.Context, kv.Op, int64) (built, encoded int64) { return 0, 0 }

// TestDroppedResponse: a write whose response outgrows the memory is fully applied, and its error allows for that.
func TestDroppedResponse(t *testing.T) { simulate(t, testDroppedResponse) }

func testDroppedResponse(t *testing.T) {
	s := start(t, nil)
	fill(t, s, 2000, 1)
	service, ctx := s.withCapacityOver(t, 200<<10, unmeasured{s.Store})
	_, err := service.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, PrevKv: true})
	if keys := s.Store.Counts().Keys; err != rpctypes.ErrGRPCTimeout || keys != 0 {
		t.Errorf("%d keys are left: %v", keys, err)
	}
}

// TestKeptValuesCountForTheQuota: a put with ignore_value adds a version as large as the one before.
func TestKeptValuesCountForTheQuota(t *testing.T) { simulate(t, testKeptValuesCountForTheQuota) }

func testKeptValuesCountForTheQuota(t *testing.T) {
	config := testConfig(t)
	config.QuotaBackendBytes = 150 << 10
	client := pb.NewKVClient(openOver(t, config, func(st part.Store) part.Store { return st }).conn)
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
