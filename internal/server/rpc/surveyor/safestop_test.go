package surveyor

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/diagnosis"
)

type cluster struct {
	mu      sync.Mutex
	reports []diagnosis.Report
}

// newCluster takes one word for each member.
func newCluster(states string) *cluster {
	c, members := &cluster{}, make([]diagnosis.Member, len(strings.Fields(states)))
	for i, state := range strings.Fields(states) {
		r := diagnosis.Report{ID: diagnosis.ID(i + 1), Leader: 1, Term: 1, Durable: 9, Settled: 9, Members: members}
		members[i].ID = r.ID
		map[string]func(){
			"up":          func() {},
			"down":        func() { r.Stopped = state },
			"behind":      func() { r.Behind = state },
			"repairing":   func() { r.Repair = state },
			"joint":       func() { r.Pending = state },
			"lagging":     func() { r.Durable-- },
			"leaderless":  func() { r.Leader = 0 },
			"stalled":     func() { r.Health = &diagnosis.Health{Stalled: "wal"} },
			"learner":     func() { members[i].Learner = true },
			"replica":     func() { members[i].Learner, members[i].Replica = true, true },
			"joint-ahead": func() { r.Pending, r.Commit = state, 1 },
			"promoting":   func() { members[i].Learner, members[i].Promoting = true, true },
		}[state]()
		c.reports = append(c.reports, r)
	}
	return c
}

// with accesses a member's report after a random delay.
func (c *cluster) with(i int, do func(*diagnosis.Report)) {
	time.Sleep(rand.N(10 * time.Millisecond))
	c.mu.Lock()
	defer c.mu.Unlock()
	do(&c.reports[i%len(c.reports)])
}

func (c *cluster) stop(ctx context.Context, i int) {
	safeStop{
		Announce: func(state string) { c.with(i, func(r *diagnosis.Report) { r.Shutdown = state }) },
		Survey: func(context.Context) (s diagnosis.Survey) {
			for j := range c.reports {
				c.with(i+j, func(r *diagnosis.Report) {
					s.Observations = append(s.Observations, diagnosis.Observation{Report: new(*r)})
				})
			}
			return s
		},
		Logger: slog.New(slog.DiscardHandler),
	}.Await(ctx)
	c.with(i, func(r *diagnosis.Report) { r.Stopped = "down" })
}

func TestDelay(t *testing.T) {
	for want, clusters := range map[time.Duration][]string{
		0: {"up", "up up", "up up learner", "up up up", "stalled up up", "up up up up down", "learner up up down",
			"up up up promoting", "replica joint-ahead up up", "replica up up down"},
		giveUpAfter: {"up down down", "leaderless leaderless down"},
		time.Minute: {"up up down", "up up behind", "up up repairing", "up up lagging", "up up leaderless",
			"up up stalled", "up up promoting", "up up down learner", "up up up down", "up up up down down",
			"joint up up", "learner joint-ahead up up", "up up down replica replica"},
	} {
		for _, states := range clusters {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				start := time.Now()
				newCluster(states).stop(ctx, 0)
				if got := time.Since(start); got < want || got > want+3*pollInterval {
					t.Errorf("%s: the first member stopped after %v, want %v", states, got, want)
				}
			})
		}
	}
}

// TestSimultaneousShutdowns: as many members stop as the quorum allows, unless all are shutting down.
func TestSimultaneousShutdowns(t *testing.T) {
	for size := 3; size <= 9; size++ {
		for signaled := 1; signaled <= size; signaled++ {
			synctest.Test(t, func(t *testing.T) {
				c, stopped := newCluster(strings.Repeat("up ", size)), make(chan int, size)
				var all sync.WaitGroup
				t.Cleanup(all.Wait)
				for i := range signaled {
					all.Go(func() { c.stop(t.Context(), i); stopped <- i })
				}
				time.Sleep(time.Minute)
				want := min(signaled, (size-1)/2)
				if signaled == size {
					want = size
				}
				if len(stopped) != want {
					t.Errorf("%d of %d members were signaled: %d stopped, want %d", signaled, size, len(stopped), want)
				}
			})
		}
	}
}

func TestRemovalOfTheThirdVoterKeepsTheQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster("up up down")
		time.AfterFunc(5*time.Second, func() { c.with(0, func(r *diagnosis.Report) { r.Members = r.Members[:2] }) })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if c.stop(ctx, 0); ctx.Err() == nil {
			t.Error("the member has stopped")
		}
	})
}
