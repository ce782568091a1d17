package api_test

import (
	"context"
	"errors"
	"io"
	"iter"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// gatedLog is a log output that calls wait before each write.
type gatedLog struct {
	wait func()
	mu   sync.Mutex
	text strings.Builder
}

func slowLog() *gatedLog { return &gatedLog{wait: func() { time.Sleep(100 * time.Millisecond) }} }

func (l *gatedLog) Write(b []byte) (int, error) {
	l.wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *gatedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// rejecting is a state machine that fails at its first command.
type rejecting struct{}

func (rejecting) Apply(batch iter.Seq[balsa.Entry[int, int]]) error {
	for range batch {
		return errors.New("the cause of the failure")
	}
	return nil
}

func (rejecting) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}

func (rejecting) Restore(io.Reader) error { return nil }

// nodeStarters start the member of a Config, which is either alone in its process or a group of a Host.
var nodeStarters = map[string]func(*testing.T, balsa.Config) *balsa.Node[int, int]{
	"Open": func(t *testing.T, c balsa.Config) *balsa.Node[int, int] {
		n, err := balsa.Open(t.Context(), c, rejecting{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { n.Abort() })
		return n
	},
	"StartGroup": func(t *testing.T, c balsa.Config) *balsa.Node[int, int] {
		h, err := balsa.OpenHost(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { h.Abort() })
		n, err := balsa.StartGroup(t.Context(), h, balsa.GroupConfig{ID: 7, Members: c.Members}, rejecting{})
		if err != nil {
			t.Fatal(err)
		}
		return n
	},
}

// withLoggedMember runs a test on a cluster in simulated time, whose first member writes to log.
func withLoggedMember(
	t *testing.T, size int, log func() *gatedLog, test func(*testing.T, *gatedLog, []*balsa.Node[int, int]),
) {
	members := []balsa.Member{{ID: 1, Address: "n1:1"}, {ID: 2, Address: "n2:1"}, {ID: 3, Address: "n3:1"}}[:size]
	for name, start := range nodeStarters {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network, output := memnet.New(), log()
				logger := slog.New(slog.NewTextHandler(output, nil))
				var nodes []*balsa.Node[int, int]
				for _, m := range members {
					nodes = append(nodes, start(t, balsa.Config{Dir: "data", ID: m.ID, Members: members, Logger: logger,
						FS: memfs.New(), Network: network.Host(strings.TrimSuffix(m.Address, ":1"))}))
					logger = slog.New(slog.DiscardHandler)
				}
				test(t, output, nodes)
			})
		})
	}
}

// TestCauseIsLoggedBeforeTheStop: a program may exit at once, without Close.
func TestCauseIsLoggedBeforeTheStop(t *testing.T) {
	for name, await := range map[string]func(context.Context, *balsa.Node[int, int]){
		"Done": func(_ context.Context, n *balsa.Node[int, int]) { <-n.Done() },
		"Events": func(ctx context.Context, n *balsa.Node[int, int]) {
			for range n.Events(ctx) {
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withLoggedMember(t, 1, slowLog, func(t *testing.T, log *gatedLog, nodes []*balsa.Node[int, int]) {
				go nodes[0].Propose(t.Context(), 1)
				await(t.Context(), nodes[0])
				if !strings.Contains(log.String(), "the cause of the failure") {
					t.Errorf("the log lacks the cause:\n%s", log)
				}
			})
		})
	}
}

func TestBlockedLogDelaysOnlyDone(t *testing.T) {
	var unblock chan struct{}
	blocked := func() *gatedLog {
		unblock = make(chan struct{})
		return &gatedLog{wait: func() { <-unblock }}
	}
	withLoggedMember(t, 1, blocked, func(t *testing.T, _ *gatedLog, nodes []*balsa.Node[int, int]) {
		defer close(unblock)
		n := nodes[0]
		leading, _, err := n.WaitLeadership(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		n.Propose(t.Context(), 1)
		synctest.Wait()
		if !errors.Is(n.Err(), balsa.ErrFailed) || leading.Err() == nil {
			t.Errorf("after the failure, Err is %v, and the leadership has ended with %v", n.Err(), leading.Err())
		}
		select {
		case <-n.Done():
		case <-time.After(2*time.Second + time.Millisecond):
			t.Error("Done is still open")
		}
	})
}

func TestRemovalIsNoFailure(t *testing.T) {
	withLoggedMember(t, 3, slowLog, func(t *testing.T, log *gatedLog, nodes []*balsa.Node[int, int]) {
		time.Sleep(time.Minute)
		if err := nodes[1].RemoveMember(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		<-nodes[0].Done()
		err, text := nodes[0].Err(), log.String()
		wrapsBoth := errors.Is(err, balsa.ErrRemoved) && errors.Is(err, balsa.ErrFailed)
		if !wrapsBoth || strings.Contains(err.Error(), "failure") {
			t.Errorf("Err is %v", err)
		}
		reportsFailure := strings.Contains(text, "ERROR") || strings.Contains(text, "failure")
		if reportsFailure || !strings.Contains(text, "was removed") {
			t.Errorf("the log is:\n%s", text)
		}
	})
}
