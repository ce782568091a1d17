//go:build !unix

package history

import "time"

// processCPU reports no CPU time on this system.
func processCPU() time.Duration { return 0 }
