//go:build !linux

package cluster

import (
	"math"
	"time"
)

// ProcessCPU returns zero: the time is unavailable on this system.
func ProcessCPU(int) time.Duration { return 0 }

func diskWritten(string) float64 { return math.NaN() }

// FreeBytes returns infinity: the free space is unknown on this system, so nothing is limited.
func FreeBytes(string) (float64, error) { return math.Inf(1), nil }
