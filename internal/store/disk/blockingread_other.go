//go:build !linux || !(amd64 || arm64)

package disk

import "time"

// readBlocking leaves the read to the caller on this system.
func readBlocking(uintptr, []byte, int64) (took time.Duration, ok bool) { return 0, false }
