package load

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestRun(t *testing.T) {
	const took = 100 * time.Millisecond
	slow := func(ctx context.Context, _ Call) error {
		Sleep(ctx, took)
		return ctx.Err()
	}
	for name, test := range map[string]struct {
		load         Load
		done, failed int64
		p99Min       time.Duration
	}{
		"no length":       {load: Load{Clients: 2}},
		"closed loop":     {Load{Clients: 2, Length: time.Second}, 20, 0, took},
		"open loop":       {Load{Clients: 8, Rate: 5, Length: time.Second}, 5, 0, took},
		"backlog dropped": {Load{Clients: 1, Rate: 20, Length: 950 * time.Millisecond}, 10, 0, 5 * took},
		"backlog sent":    {Load{Clients: 1, Rate: 20, Length: time.Second, SendsBacklog: true}, 20, 0, 10 * took},
		"count":           {Load{Clients: 3, Count: 1000}, 1000, 0, took},
		"timeout":         {Load{Clients: 1, Count: 1000, Timeout: took / 2}, 0, 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				test.load.Op = slow
				got := test.load.Run(t.Context())
				if got.Done != test.done || got.Failed != test.failed || got.P99us < 0.95*Micros(test.p99Min) {
					t.Errorf("got %+v", got)
				}
				if errors.Is(got.Err(), context.DeadlineExceeded) != (test.failed > 0) {
					t.Errorf("got %v", got.Err())
				}
			})
		})
	}
}

// TestClosedLoopDoesNotAllocate: the driver's allocations would count as those of a library.
func TestClosedLoopDoesNotAllocate(t *testing.T) {
	l := Load{Op: func(context.Context, Call) error { return nil }, Clients: 1, Count: 10_000}
	allocations := testing.AllocsPerRun(1, func() { l.Run(context.Background()) })
	if allocations > 100 {
		t.Errorf("got %v allocations for %d calls", allocations, l.Count)
	}
}
