package cputime

import (
	"syscall"
	"time"
)

func used() time.Duration {
	process, _ := syscall.GetCurrentProcess() // it returns a constant
	var created, exited, kernel, user syscall.Filetime
	if syscall.GetProcessTimes(process, &created, &exited, &kernel, &user) != nil {
		return 0
	}
	return durationOf(kernel) + durationOf(user)
}

// durationOf converts a count of 100 ns. Filetime.Nanoseconds would take it for a date.
func durationOf(t syscall.Filetime) time.Duration {
	ticks := time.Duration(t.HighDateTime)<<32 | time.Duration(t.LowDateTime)
	return ticks * 100 * time.Nanosecond
}
