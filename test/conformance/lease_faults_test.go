package conformance

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// TestLeasesUnderFaults: official clients renew leases, and then stop, while members are killed and leadership is
// transferred. No lease expires before its TTL has passed since the last confirmed renewal, and every lease does
// expire.
func TestLeasesUnderFaults(t *testing.T) {
	t.Parallel() // it has its own cluster, and mostly waits
	needs(t, leaseMethods...)
	c := newDynamicCluster(t, "leases", balsaServer())
	c.startThree(t)
	clients := []*clientv3.Client{c.at(t, three...), c.at(t, 0), c.at(t, 1), c.at(t, 2)}
	var h holders
	c.during(t, 16, func(n int) { h.hold(t, clients[n%len(clients)], clients[(n+1)%len(clients)]) })
	if h.expired.Load() == 0 || h.renewed.Load() == 0 {
		t.Errorf("%d leases have ended, and %d renewals were confirmed", h.expired.Load(), h.renewed.Load())
	}
	say("%s: %d leases, each ended in time; %d renewals", t.Name(), h.expired.Load(), h.renewed.Load())
}

// holders counts what the lease-holding clients have observed.
type holders struct{ expired, renewed, keys atomic.Int64 }

// hold keeps a lease with a key alive for some time. It watches for the key's deletion through another member.
func (h *holders) hold(t *testing.T, client, watcher *clientv3.Client) {
	try := func(do func(context.Context) error) error {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		return do(ctx)
	}
	const ttl = leaseTTL * time.Second
	asked := time.Now()
	var lease clientv3.LeaseID
	var revision int64
	key := fmt.Sprintf("held/%d", h.keys.Add(1))
	err := try(func(ctx context.Context) error {
		r, err := client.Grant(ctx, leaseTTL)
		if err == nil {
			lease = r.ID
		}
		return err
	})
	if err != nil {
		return // a lease may have been granted, but its ID is lost
	}
	err = try(func(ctx context.Context) error {
		r, err := client.Put(ctx, key, "held", clientv3.WithLease(lease))
		if err == nil {
			revision = r.Header.Revision
		}
		return err
	})
	if err != nil {
		return
	}
	for range rand.IntN(12) {
		time.Sleep(time.Duration(rand.IntN(int(ttl / 3))))
		now := time.Now()
		err := try(func(ctx context.Context) error {
			_, err := client.KeepAliveOnce(ctx, lease)
			return err
		})
		if err == nil {
			asked = now
			h.renewed.Add(1)
		}
		if errors.Is(err, rpctypes.ErrLeaseNotFound) {
			break
		}
	}
	gone := awaitDeletion(t, watcher, key, revision, 2*waitTimeout)
	if lived := gone.Sub(asked); lived < ttl {
		t.Errorf("%s is gone %v after its lease of %v was renewed", key, lived, ttl)
	}
	h.expired.Add(1)
}
