package loader

import (
	"fmt"
	"time"
)

// These functions write a typed default as a user would set it. The help and the reference show that text, and Load
// parses it like any other value.

func inMilliseconds(d time.Duration) string { return fmt.Sprint(d.Milliseconds()) }
func inPercent(fraction float64) string     { return fmt.Sprintf("%g%%", 100*fraction) }

// inLargestUnit writes 2h or 5m where Duration.String has 2h0m0s or 5m0s.
func inLargestUnit(d time.Duration) string {
	switch {
	case d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d%time.Minute == 0:
		return fmt.Sprintf("%dm", d/time.Minute)
	}
	return d.String()
}

// inDays is for kindDays, the only kind that has that unit.
func inDays(d time.Duration) string {
	const day = 24 * time.Hour
	if d%day == 0 {
		return fmt.Sprintf("%dd", d/day)
	}
	return inLargestUnit(d)
}
