// Package wakeup aligns periodic work to multiples of its period. Waking an idle process costs more than most of that
// work, so loops whose periods have common multiples should wake it together.
package wakeup

import (
	"context"
	"time"
)

// Until returns the time until the next multiple of period on the wall clock.
func Until(period time.Duration) time.Duration {
	wait := period - time.Duration(time.Now().UnixNano())%period
	if wait < period/100 { // otherwise a timer that fires early by the wall clock would fire twice
		wait += period
	}
	return wait
}

// Wait waits for the next multiple of period. It returns false if ctx is done first.
func Wait(ctx context.Context, period time.Duration) bool {
	timer := time.NewTimer(Until(period))
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
