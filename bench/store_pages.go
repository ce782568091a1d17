package main

import (
	"context"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// pages lists keys as Kubernetes does: the first page, and the next ones at the same revision. Each response counts all
// keys from its first one to the end. A key is written before each list, so that no response can come from a cache.
func (r *storeRun) pages(ctx context.Context) error {
	engines := r.engines
	if etcdProgram != "" {
		program, err := buildEtcd(ctx, etcdProgram)
		if err != nil {
			return err
		}
		engines = append([]engine{{name: "etcd", program: program, args: []string{noQuota}}}, engines...)
	}
	for _, e := range engines {
		keys := r.store.keys / 10
		dir, err := r.fillStore(ctx, e, keys, valueBytes)
		if err != nil {
			return fmt.Errorf("%s: %w", e.name, err)
		}
		if err := r.with(ctx, e, dir, 1, func(c *serverCluster) error {
			first, next, err := c.client.list(ctx, keys, r.window())
			if err != nil {
				return err
			}
			r.record(e, "first page", keys, figures{valP50: first.P50us, valP99: first.P99us})
			r.record(e, "next pages", keys, figures{valP50: next.P50us, valP99: next.P99us})
			return nil
		}); err != nil {
			return fmt.Errorf("%s: %w", e.name, err)
		}
	}
	return nil
}

// list measures first pages and subsequent pages.
func (c *storeClient) list(ctx context.Context, keys uint64, length time.Duration) (first, next Result, err error) {
	start := time.Now()
	callers := make([]caller, 2)
	end := appendStoreKey(nil, 0)[:len("bench/")]
	end[len(end)-1]++
	kv := pb.NewKVClient(c.conns[0])
	for callers[1].latencies.Count() == 0 || time.Since(start) < length {
		if err := c.putAny(keys, valueBytes)(ctx); err != nil {
			return first, next, err
		}
		from, revision := []byte("bench/"), int64(0)
		for page := range min(nextPages+1, keys/pageKeys) {
			var response *pb.RangeResponse
			who := &callers[min(page, 1)]
			who.call(ctx, func(ctx context.Context) (err error) {
				response, err = kv.Range(ctx, &pb.RangeRequest{Key: from, RangeEnd: end, Limit: pageKeys,
					Revision: revision})
				return err
			}, time.Now())
			if who.err != nil {
				return first, next, who.err
			}
			if want := int64(keys - page*pageKeys); response.Count != want || len(response.Kvs) != pageKeys {
				return first, next, fmt.Errorf("page %d has %d keys of %d, want %d", page+1, len(response.Kvs),
					response.Count, want)
			}
			from = append(response.Kvs[pageKeys-1].Key, 0)
			revision = response.Header.Revision
		}
	}
	took := time.Since(start)
	return aggregate(callers[:1], took), aggregate(callers[1:], took), nil
}
