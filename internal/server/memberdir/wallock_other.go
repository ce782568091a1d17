//go:build !(darwin || dragonfly || freebsd || illumos || linux || netbsd || openbsd)

package memberdir

import "io"

// lockWAL cannot lock a directory here. Only the record of its owner protects the WAL.
func lockWAL(string) (io.Closer, error) { return io.NopCloser(nil), nil }
