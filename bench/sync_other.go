//go:build !linux

package main

import (
	"math"
	"os"
)

func dataSync(f *os.File) error { return f.Sync() }

// diskWritten returns 0: the count is unavailable on this system.
func diskWritten(string) float64 { return 0 }

// freeBytes returns infinity: the free space is unknown on this system, so nothing is limited.
func freeBytes(string) (float64, error) { return math.Inf(1), nil }
