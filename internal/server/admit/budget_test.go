package admit

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/base/ratelog"
	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
)

// fakeBudget is a budget of 1,000 bytes whose heap statistics the test controls.
func fakeBudget(now *heap) *Budget {
	b := &Budget{read: func() heap { return *now }, collect: func() { now.collections++ }}
	b.Clients = NewTracker(ClientLimits{}, nil, nil)
	b.setLimits(limits{runtime: 1000})
	b.updateCapacity(*now)
	return b
}

// TestBudget: half of what the rest of the process leaves free can be held, and no more.
func TestBudget(t *testing.T) {
	b := fakeBudget(&heap{live: 600})
	if !b.Take(nil, 150, b.Capacity()) || !b.Take(nil, 50, b.Capacity()) || b.Take(nil, 1, b.Capacity()) {
		t.Errorf("%d of %d are held", b.Held(), b.Capacity())
	}
	b.updateCapacity(heap{live: 600}) // the held bytes are not allocated yet
	if b.Take(nil, 1, b.Capacity()) {
		t.Errorf("unallocated charges increased the capacity to %d", b.Capacity())
	}
	b.MarkAllocated(200)
	b.updateCapacity(heap{live: 800})
	if b.Capacity() != 200 || b.isOvercommitted() {
		t.Errorf("held bytes are counted twice: the capacity is %d", b.Capacity())
	}
	b.updateCapacity(heap{live: 1050})
	if !b.isOvercommitted() {
		t.Errorf("the process has grown, but the capacity is %d", b.Capacity())
	}
	b.MarkAllocated(-200)
	b.Give(nil, 200)
	if b.Held() != 0 || b.Allocated() != 0 || !b.Take(nil, 75, b.Capacity()) || b.Take(nil, 1, b.Capacity()) {
		t.Errorf("%d of %d are held", b.Held(), b.Capacity())
	}
}

// TestAwait: a call waits for memory that others will release, but not for more than the capacity.
func TestAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const capacity = 200 << 20
		var b budget.Budget
		b.SetCapacity(capacity)
		await := func(bytes int64) bool {
			var a budget.Account
			a.Open(&b, nil)
			return a.Await(t.Context(), bytes) == nil
		}
		b.Take(nil, capacity, b.Capacity())
		time.AfterFunc(budget.Wait/2, func() { b.Give(nil, capacity) })
		started := time.Now()
		if !await(capacity) || time.Since(started) > budget.Wait/2+20*time.Millisecond {
			t.Errorf("200 MiB were available after %v", time.Since(started))
		}
		started = time.Now()
		if await(capacity/10) || time.Since(started) < budget.Wait {
			t.Errorf("waited %v for others", time.Since(started))
		}
		started = time.Now()
		if await(capacity+1) || time.Since(started) > 0 {
			t.Errorf("waited %v for more than the capacity", time.Since(started))
		}
	})
}

// TestShedding: the nearer the limit, the more calls are rejected, but never those that the cluster needs.
func TestShedding(t *testing.T) {
	const writes = "Put Txn LeaseGrant Lock Campaign Proclaim"
	for _, test := range []struct {
		live, held, leases int64
		rejected           string
	}{
		{880, unshedBytesMax, 0, ""},
		{881, unshedBytesMax, 0, "Range RangeStream Snapshot LeaseLeases"},
		{941, unshedBytesMax, 0, "Range RangeStream Snapshot LeaseLeases " + writes},
		{881, unshedBytesMax - 1, 0, "Snapshot"},
		{941, unshedBytesMax - 1, 0, "Snapshot " + writes},
		{941, unshedBytesMax - 1, 900, "Snapshot"},
		{941, unshedBytesMax, 900, "Range RangeStream Snapshot LeaseLeases " + writes},
	} {
		b := fakeBudget(&heap{})
		b.leases.read, b.leases.what = func() int64 { return test.leases }, "leases"
		b.Force(nil, test.held)
		b.updateCapacity(heap{live: test.live})
		for name := range rpcinfo.Methods {
			short := name[strings.LastIndexByte(name, '/')+1:]
			want := strings.Contains(" "+test.rejected+" ", " "+short+" ")
			err := b.Admit(name, nil)
			if (err != nil) != want || err != nil && status.Code(err) != codes.ResourceExhausted {
				t.Errorf("%+v, %s: %v", test, short, err)
			}
			if err != nil && strings.Contains(err.Error(), "leases take") != (test.leases > 0) {
				t.Errorf("%+v, %s has the wrong cause: %v", test, short, err)
			}
		}
	}
}

// TestSheddingEnds: while calls are rejected nothing is allocated, so the garbage collector would not run. The budget
// forces a collection.
func TestSheddingEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := heap{collections: 1, live: 950}
		b := fakeBudget(&now)
		b.collect = func() { now = heap{now.collections + 1, 300} }
		var lines strings.Builder
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() {
			b.Run(ctx, slog.New(slog.NewTextHandler(&lines, nil)))
			close(ended)
		}()
		for range 100 {
			b.Admit(pb.KV_Put_FullMethodName, nil)
			time.Sleep(measureInterval / 2)
		}
		if err := b.Admit(pb.KV_Put_FullMethodName, nil); err != nil || now.collections > 3 {
			t.Errorf("after %d collections: %v", now.collections, err)
		}
		for range 2 * ratelog.Period / time.Second {
			b.ClientError(&budget.Error{})
			time.Sleep(time.Second)
		}
		stop()
		<-ended
		if n := strings.Count(lines.String(), "\n"); n < 2 || n > 4 {
			t.Errorf("%d lines in 23 s:\n%s", n, lines.String())
		}
	})
}
