package main

import (
	"context"
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/internal/base/latency"
	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/kube"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// pages lists keys as Kubernetes does: the first page, and the next ones at the same revision. Each response counts all
// keys from its first one to the end.
func (r *storeRun) pages(ctx context.Context) error {
	servers := r.servers
	if etcdProgram != "" {
		program, err := buildEtcd(ctx, etcdProgram)
		if err != nil {
			return err
		}
		etcd := cluster.Server{Name: "etcd", Program: program, IsEtcd: true}.With(noQuota)
		servers = append([]cluster.Server{etcd}, servers...)
	}
	keys := r.store.keys / 10
	return inRounds(r.runner, servers, func(server cluster.Server, _ int) error {
		return r.withFilled(ctx, server, keys, func(c *cluster.Cluster) error {
			l := &pageLister{client: c.Client, keys: keys}
			if _, err := (load.Load{Op: l.list, Clients: 1}).For(ctx, r.window()); err != nil {
				return err
			}
			for i, title := range []string{"first page", "next pages"} {
				pages := load.Summarize(&l.latencies[i], r.window())
				r.record(server, title, keys, report.Figures{report.P50: pages.P50us, report.P99: pages.P99us})
			}
			return nil
		})
	})
}

type pageLister struct {
	client    *cluster.Client
	keys      uint64
	latencies [2]latency.Histogram // of first pages, and of the next ones
}

// list reads the start of a list. It writes a key first, so that no response can come from a cache.
func (l *pageLister) list(ctx context.Context, call load.Call) error {
	if err := l.client.PutAny(l.keys, valueBytes)(ctx, call); err != nil {
		return err
	}
	pager := kube.Pager{Prefix: cluster.KeyPrefix, Limit: kube.PageKeys}
	for i := range min(nextPages+1, l.keys/kube.PageKeys) {
		start := time.Now()
		page, err := pager.Next(ctx, l.client.At(0).KV())
		if err != nil {
			return err
		}
		l.latencies[min(i, 1)].Add(time.Since(start))
		want := int64(l.keys - i*kube.PageKeys)
		if page.Count != want || len(page.Kvs) != kube.PageKeys {
			return fmt.Errorf("page %d has %d keys of %d, want %d", i+1, len(page.Kvs), page.Count, want)
		}
	}
	return nil
}
