package instance

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// streamKeys returns the number of keys in a RangeStream of all.
func (c caller) streamKeys(ctx context.Context) (keys int) {
	c.t.Helper()
	stream, err := pb.NewKVClient(c.conn).RangeStream(ctx, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	for err == nil {
		var part *pb.RangeStreamResponse
		part, err = stream.Recv()
		keys += len(part.GetRangeResponse().GetKvs())
	}
	if err != io.EOF {
		c.t.Error(err)
	}
	return keys
}

// TestReadDoesNotWaitForItsProxy: the origin's pause has ended, and the proxy's has started.
func TestReadDoesNotWaitForItsProxy(t *testing.T) {
	simulateEach(t, map[string]func(*proxyCluster) string{
		"range":  func(c *proxyCluster) string { return c.call("Range", `key:"a"`) },
		"txn":    func(c *proxyCluster) string { return c.call("Txn", `success:{request_range:{key:"a"}}`) },
		"stream": func(c *proxyCluster) string { return fmt.Sprint("count:", c.streamKeys(c.t.Context())) },
	}, func(t *testing.T, read func(*proxyCluster) string) {
		c := newProxyCluster(t, nil)
		resume := c.origin.stallWALSyncs(t)
		c.origin.forwardTo(t, c.proxy)
		atLeader := caller{t, c.leader.conn}
		atLeader.mustCall("Put", `key:"a"`)
		c.proxy.stallWALSyncs(t)
		atLeader.callAsync("Put", `key:"a"`) // the origin's WAL commits it, and the proxy cannot apply it
		time.Sleep(time.Second / 4)
		resume()
		time.Sleep(time.Second / 4)
		started := time.Now()
		expectText(t, read(c), "count:1")
		if took := time.Since(started); took > c.origin.config.HeartbeatInterval {
			t.Errorf("the read took %v", took)
		}
	})
}

// TestReadsAvoidACongestedLink: they use it only if the member's disk is stalled.
func TestReadsAvoidACongestedLink(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newProxyCluster(t, nil)
		resume := c.origin.stallWALSyncs(t)
		c.origin.forwardTo(t, c.proxy)
		view := health.View{Proxy: c.proxy.Status().ID, IsProxyCongested: true}
		c.origin.Config.Health.Publish(view)
		caller{t, c.leader.conn}.mustCall("Put", `key:"a"`)
		read := c.callAsync("Range", `key:"a"`)
		time.Sleep(2 * time.Second)
		_, metrics := httpGet(t, c.origin, "/metrics")
		expectText(t, metrics, "balsa_forwarded_calls_total 0\n")

		view.Self.Stalled = health.WAL
		c.origin.Config.Health.Publish(view)
		expectText(t, <-read, "count:1")
		_, metrics = httpGet(t, c.origin, "/metrics")
		expectText(t, metrics, "etcd_server_read_indexes_failed_total 0\n")

		time.AfterFunc(time.Second, resume)
		started := time.Now()
		if keys, took := c.streamKeys(t.Context()), time.Since(started); keys != 1 || took < time.Second {
			t.Errorf("a stream has %d keys after %v, and should have waited for the end of the pause", keys, took)
		}
	})
}

// TestAbandonedReadsAreBounded: handlers that wait for the store's lock do not use up their client's streams.
func TestAbandonedReadsAreBounded(t *testing.T) {
	t.Parallel()
	const streams = 32
	c := newProxyCluster(t, func(c *Config) { c.MaxClientStreams = streams })
	c.mustCall("Put", `key:"a"`)
	locked, unlock := make(chan struct{}), make(chan struct{})
	defer close(unlock)
	go c.origin.Store.(*kv.Store).Apply(func(func(balsa.Entry[kv.Command, kv.Response]) bool) {
		close(locked)
		<-unlock
	})
	<-locked
	c.origin.forwardTo(t, c.proxy)
	slow := health.Member{Degraded: health.StoreRead}
	c.origin.Config.Health.Publish(health.View{Proxy: c.proxy.Status().ID, Self: slow})
	for i := range 4 * streams {
		if got := c.call("Range", `key:"a" serializable:true`); !strings.Contains(got, "count:1") {
			t.Fatalf("read %d: %s", i, got)
		}
	}
}
