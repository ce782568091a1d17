package membudget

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

	"github.com/balsa-raft/balsa/internal/memory"
	"github.com/balsa-raft/balsa/internal/ratelog"
	"github.com/balsa-raft/balsa/server/internal/rpcinfo"
)

// fakeBudget is a budget of 1,000 bytes for a process that is as large as the test says.
func fakeBudget(now *heap) *Budget {
	b := &Budget{Limit: 1000, read: func() heap { return *now }, collect: func() { now.collections++ }}
	b.measured(*now)
	return b
}

// TestBudget: half of what the rest of the process leaves free can be held, and no more.
func TestBudget(t *testing.T) {
	b := fakeBudget(&heap{live: 600})
	if !b.Take(150) || !b.Take(50) || b.Take(1) {
		t.Errorf("%d of %d are held", b.Held(), b.Room())
	}
	b.measured(heap{live: 600}) // what is held will be in memory, and is not yet
	if b.Take(1) {
		t.Errorf("what is to come makes room: %d", b.Room())
	}
	b.MarkAllocated(200)
	b.measured(heap{live: 800})
	if b.Room() != 200 || b.tight() {
		t.Errorf("what is held counts twice: there is room for %d", b.Room())
	}
	b.measured(heap{live: 1050})
	if !b.tight() {
		t.Errorf("the process has grown, and there is room for %d", b.Room())
	}
	b.MarkAllocated(-200)
	b.Give(200)
	if b.Held() != 0 || b.Allocated() != 0 || !b.Take(75) || b.Take(1) {
		t.Errorf("%d of %d are held", b.Held(), b.Room())
	}
}

// TestAwait: a call waits for what others give back, but not for what will never be there.
func TestAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const room = 200 << 20
		var b memory.Budget
		b.SetRoom(room)
		await := func(bytes int64) bool {
			var a memory.Account
			a.Open(&b)
			return a.Await(t.Context(), bytes) == nil
		}
		b.Take(room)
		time.AfterFunc(memory.Wait/2, func() { b.Give(room) })
		started := time.Now()
		if !await(room) || time.Since(started) > memory.Wait/2+20*time.Millisecond {
			t.Errorf("200 MiB were there after %v", time.Since(started))
		}
		started = time.Now()
		if await(1<<20) || time.Since(started) < memory.Wait {
			t.Errorf("waited %v for others", time.Since(started))
		}
		started = time.Now()
		if await(room+1) || time.Since(started) > 0 {
			t.Errorf("waited %v for more than there is", time.Since(started))
		}
	})
}

// TestShedding: the nearer the limit, the more calls are rejected, and what the cluster needs goes on.
func TestShedding(t *testing.T) {
	b := fakeBudget(&heap{})
	for _, test := range []struct {
		live    int64
		refused string
	}{
		{880, ""},
		{881, "Range RangeStream Snapshot LeaseLeases"},
		{941, "Range RangeStream Snapshot LeaseLeases Put Txn LeaseGrant Lock Campaign Proclaim"},
	} {
		b.measured(heap{live: test.live})
		for name := range rpcinfo.Methods {
			short := name[strings.LastIndexByte(name, '/')+1:]
			want := strings.Contains(" "+test.refused+" ", " "+short+" ")
			err := b.Admit(name)
			if (err != nil) != want || err != nil && status.Code(err) != codes.ResourceExhausted {
				t.Errorf("at %d, %s: %v", test.live, short, err)
			}
		}
	}
}

// TestSheddingEnds: while calls are rejected nothing is allocated, so the garbage collector has no reason to run. The
// budget has one.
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
			b.Admit(pb.KV_Put_FullMethodName)
			time.Sleep(measureEvery / 2)
		}
		if err := b.Admit(pb.KV_Put_FullMethodName); err != nil || now.collections > 3 {
			t.Errorf("after %d collections: %v", now.collections, err)
		}
		for range 2 * ratelog.Period / time.Second {
			b.ClientError(&memory.Error{})
			time.Sleep(time.Second)
		}
		stop()
		<-ended
		if n := strings.Count(lines.String(), "\n"); n < 2 || n > 4 {
			t.Errorf("%d lines in 23 s:\n%s", n, lines.String())
		}
	})
}
