package drill

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/server/etcdapi/concurrencypb"
)

// waiters is the number of a client's calls of Lock and Campaign. Each waits for a holder of its own.
const waiters = 12

func (c *caller) lockName(i int) []byte  { return fmt.Appendf(nil, "lock/%d/%d", c.member, i) }
func (c *caller) holderKey(i int) []byte { return append(c.lockName(i), "/holder"...) }

func (c *caller) holdLocks() {
	for i := range waiters {
		must(c.call(c.put(c.holderKey(i)), requestTimeout).err)
	}
}

// scheduleWaiters has four calls wait from before the first fault. The others start at any time.
func (c *caller) scheduleWaiters(random *rand.Rand) {
	length := c.run.length()
	for i := range waiters {
		at := tick + below(random, length-2*tick)
		if i < 4 {
			at = time.Duration(i+1) * tick
		}
		released := at + below(random, length-at)
		c.schedule(at, c.awaitTurn(i, released), length+settleTime)
		holder := c.run.callers[random.IntN(len(c.run.callers))]
		c.run.at(released, func() {
			for holder.call(holder.delete(c.holderKey(i), nil), requestTimeout).err != nil {
				time.Sleep(tick)
			}
		})
	}
}

func (c *caller) awaitTurn(i int, released time.Duration) request {
	kind, method := "Lock", "/v3lockpb.Lock/Lock"
	var in, out any = &concurrencypb.LockRequest{Name: c.lockName(i), Lease: c.lockLease}, &concurrencypb.LockResponse{}
	if i%2 == 1 {
		kind, method = "Campaign", "/v3electionpb.Election/Campaign"
		in = &concurrencypb.CampaignRequest{Name: c.lockName(i), Lease: c.lockLease}
		out = &concurrencypb.CampaignResponse{}
	}
	return request{kind, new(int64), func(ctx context.Context) (response, error) {
		err := c.conn.Invoke(ctx, method, in, out)
		if err == nil && time.Since(c.run.started) < released {
			c.fail(consistent, "a %s at %s returns while %s exists", kind, c.host, c.holderKey(i))
		}
		return &pb.RangeResponse{}, err // these services have another type of header
	}}
}
