package usage

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/base/ratelog"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
)

// lockedBuffer is written by a server and read by its test.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(b)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// warnings returns a logger that writes warnings without their time.
func warnings(b *lockedBuffer) *slog.Logger {
	return slog.New(slog.NewTextHandler(b,
		&slog.HandlerOptions{Level: slog.LevelWarn, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey || a.Key == slog.LevelKey {
				return slog.Attr{}
			}
			return a
		}}))
}

// TestSlowFlood: in a flood of slow calls some are logged, followed by the number of the others.
func TestSlowFlood(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		log := &lockedBuffer{}
		l := NewSlowLog(warnings(log), 0)
		ctx, stop := context.WithCancel(context.Background())
		ended := make(chan struct{})
		go func() { l.Run(ctx); close(ended) }()
		note := func(n int) {
			for i := range n {
				l.Record(
					&rpcinfo.Call{Ctx: ctx, Method: "/etcdserverpb.KV/Put", Request: &pb.PutRequest{Key: []byte("k")},
						Took: time.Duration(400+i) * time.Millisecond},
					"")
			}
		}
		expect := func(lines int, last string) {
			t.Helper()
			synctest.Wait()
			got := log.String()
			if strings.Count(got, "\n") != lines || !strings.Contains(
				got[strings.LastIndex(got[:len(got)-1], "\n")+1:], last) {
				t.Errorf("want %d lines and last %s, got\n%s", lines, last, got)
			}
		}
		note(ratelog.Burst)
		expect(10, "slow request")
		time.Sleep(ratelog.Period)
		note(ratelog.Burst + 15)
		expect(20, "slow request")
		time.Sleep(ratelog.Period)
		expect(21, `requests=15 slowest=424ms`)
		note(1)
		expect(22, "slow request")
		if got := l.Slowest(); len(got) != 36 || got[0].TookMs != 424 || got[35].TookMs != 400 {
			t.Errorf("%d are remembered: %v", len(got), got)
		}
		note(200)
		if got := l.Slowest(); len(got) != slowRecentMax {
			t.Errorf("%d are remembered", len(got))
		}
		stop()
		<-ended
		expect(32, `requests=191 slowest=599ms`) // also logged at shutdown
		time.Sleep(slowAge + time.Second)
		if got := l.Slowest(); len(got) != 0 {
			t.Errorf("%d slow calls never expire", len(got))
		}
	})
}
