//go:build !linux

package load

import "os"

// DataSync calls fsync: this system has no fdatasync.
func DataSync(f *os.File) error { return f.Sync() }
