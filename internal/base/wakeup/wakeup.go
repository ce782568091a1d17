// Package wakeup has the pauses of retry loops and of periodic work. It aligns the latter to multiples of its period:
// waking an idle process costs more than most of that work, so loops should wake it together.
package wakeup

import (
	"context"
	"time"
)

// Until returns the time until the next multiple of period on the wall clock.
func Until(period time.Duration) time.Duration {
	return After(time.Duration(time.Now().UnixNano()), period)
}

// After is Until for a clock that shows now.
func After(now, period time.Duration) time.Duration {
	wait := period - now%period
	if wait < period/100 { // otherwise a timer that fires early by the wall clock would fire twice
		wait += period
	}
	return wait
}

// Wait waits for the next multiple of period. It returns false if ctx is done first.
func Wait(ctx context.Context, period time.Duration) bool { return Sleep(ctx, Until(period)) }

// Sleep waits for d. It reports false if ctx has ended.
func Sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
