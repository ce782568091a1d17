package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/base/latency"
	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
)

// dial opens a dedicated connection to a member, which is closed when ctx ends.
func (r *loadRun) dial(ctx context.Context, member int, token cluster.Token) (*grpc.ClientConn, error) {
	conn, err := r.Members[member%serverMembers].Dial(token)
	if err == nil {
		context.AfterFunc(ctx, func() { conn.Close() })
	}
	return conn, err
}

// watchOn opens a stream on its own connection to a member. The caller reads it.
func (r *loadRun) watchOn(ctx context.Context, member int, requests ...*pb.WatchCreateRequest) (
	*cluster.WatchStream, error) {
	conn, err := r.dial(ctx, member, r.User)
	if err != nil {
		return nil, err
	}
	// A watch starts at its member's revision. Without this read, a member that lags would send earlier events too.
	if _, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("a")}); err != nil {
		return nil, err
	}
	return cluster.OpenWatch(ctx, conn, requests...)
}

// watchers opens n streams with one watcher each, round-robin over the first members.
func (r *loadRun) watchers(ctx context.Context, n, members int, request *pb.WatchCreateRequest) (
	[]*cluster.WatchStream, error) {
	streams := make([]*cluster.WatchStream, n)
	return streams, load.ForEach(n, n, func(i int) (err error) {
		streams[i], err = r.watchOn(ctx, i%members, request)
		return err
	})
}

// watchKeys measures puts with watchers on other keys, and then with a watcher on each written key too.
func (r *loadRun) watchKeys(ctx context.Context) error {
	const streams = 10
	keys := uint64(r.scaled(10_000))
	for _, step := range []struct{ name, prefix string }{{"watch-keys-unwritten", "other/"}, {"watch-keys", ""}} {
		total := &cluster.WatchStream{Events: new(atomic.Int64)}
		for s := range uint64(streams) {
			var requests []*pb.WatchCreateRequest
			for k := s; k < keys; k += streams {
				requests = append(requests, &pb.WatchCreateRequest{Key: append([]byte(step.prefix), cluster.Key(k)...)})
			}
			w, err := r.watchOn(ctx, int(s), requests...)
			if err != nil {
				return err
			}
			w.Events = total.Events // each put goes to one of the streams
			go w.Read()
		}
		drain := cluster.DrainPuts(total)
		if step.prefix != "" {
			drain = func(int64) error { return cluster.AwaitEvents(0, cluster.EventTimeout, total) }
		}
		r.loadName = step.name
		if err := r.throughput(ctx, closedLoop{op: r.Client.PutAny(keys, r.size), drain: drain}); err != nil {
			return err
		}
	}
	return nil
}

func (r *loadRun) watchIdle(ctx context.Context) error {
	before := r.Members[0].MiB(cluster.Resident)
	for s := range 100 {
		var requests []*pb.WatchCreateRequest
		for i := range r.scaled(1000) {
			requests = append(requests, &pb.WatchCreateRequest{Key: fmt.Appendf(nil, "idle/%d/%d", s, i)})
		}
		if _, err := cluster.OpenWatch(ctx, r.Client.Conns[0], requests...); err != nil {
			return err
		}
	}
	after := r.Members[0].MiB(cluster.Resident)
	r.record("resident memory of the member, MiB", after)
	r.record("growth, MiB", after-before)
	return nil
}

func (r *loadRun) watchHistory(ctx context.Context) error {
	const keys, size = 100, 100
	events := r.scaled(500_000)
	history := cluster.Fill{Puts: uint64(events), Size: size, PerTxn: keys, Clients: 16}
	history.Order = func(i uint64) uint64 { return i % keys }
	if err := r.Client.Fill(ctx, history); err != nil {
		return err
	}
	request := cluster.AllKeys()
	request.StartRevision = 1
	profiled, start := r.startProfiles(ctx), time.Now()
	streams, err := r.watchers(ctx, 10, 1, request)
	if err != nil {
		return err
	}
	cluster.ReadAll(streams)
	if err := cluster.AwaitEvents(int64(events), cluster.EventTimeout, streams...); err != nil {
		return err
	}
	r.record("events per second to each watcher", float64(events)/time.Since(start).Seconds())
	return profiled()
}

func (r *loadRun) watchLatency(ctx context.Context) error {
	w, err := r.watchOn(ctx, 0, cluster.AllKeys())
	if err != nil {
		return err
	}
	arrivals := timeResponses(ctx, w)
	var puts, events, delays latency.Histogram
	put := r.Client.At(0).PutAny(1, r.size)
	putAndAwait := func(ctx context.Context, call load.Call) error {
		if err := put(ctx, call); err != nil {
			return err
		}
		responded := time.Now()
		select {
		case arrived := <-arrivals:
			puts.Add(responded.Sub(call.Due))
			events.Add(arrived.Sub(call.Due))
			delays.Add(arrived.Sub(responded)) // zero if the event came first
			return nil
		case <-ctx.Done():
			return errors.New("the watcher missed an event")
		}
	}
	if err := complete(ctx, load.Load{Op: putAndAwait, Clients: 1, Length: r.length}); err != nil {
		return err
	}
	r.record("p50 latency of the put, us", load.Micros(puts.Quantile(0.5)))
	r.record("p50 from the request to its event, us", load.Micros(events.Quantile(0.5)))
	r.record("p99 from the response to its event, us", load.Micros(delays.Quantile(0.99)))
	return nil
}

// timeResponses reads a stream, and sends the time at which each response has arrived.
func timeResponses(ctx context.Context, w *cluster.WatchStream) <-chan time.Time {
	arrivals := make(chan time.Time, 1)
	go func() {
		for w.Receive() == nil {
			select {
			case arrivals <- time.Now():
			case <-ctx.Done():
			}
		}
	}()
	return arrivals
}
