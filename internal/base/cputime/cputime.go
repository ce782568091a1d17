// Package cputime measures the CPU time of this process.
package cputime

import "time"

// Used returns the CPU time that the process has used, or zero on a system that does not report it.
func Used() time.Duration { return used() }
