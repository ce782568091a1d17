package kube

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
)

const eventsPerLease = 1000 // the API server's default

// Events creates Event objects, which share leases. Call GrantLease first.
type Events struct {
	Client  *cluster.Client
	Created atomic.Int64

	started, lease atomic.Int64
}

// GrantLease replaces the lease of new events. Its TTL outlasts the longest run, because an expiry would cause watch
// events that no client has counted.
func (e *Events) GrantLease(ctx context.Context) error {
	response, err := pb.NewLeaseClient(e.Client.Conns[0]).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 2 * 3600})
	if err == nil {
		e.lease.Store(response.ID)
	}
	return err
}

// Create creates an event.
func (e *Events) Create(ctx context.Context) error {
	n := e.started.Add(1)
	if n%eventsPerLease == 0 {
		if err := e.GrantLease(ctx); err != nil {
			return err
		}
	}
	key := fmt.Appendf(nil, "%sevents/namespace-%02d/pod-%08x.%x", Prefix, n%Namespaces, rand.Uint32(), n)
	request := swapRequest(key, 0)
	put := &pb.PutRequest{Key: key, Value: Value(EventBytes), Lease: e.lease.Load()}
	request.Success = append(request.Success, cluster.PutOp(put))
	response, err := e.Client.KV().Txn(ctx, request)
	if err != nil {
		return err
	}
	if !response.Succeeded {
		return fmt.Errorf("%w: key %s exists before it was created", ErrWrongResult, key)
	}
	e.Created.Add(1)
	return nil
}
