//go:build !unix

package server

// openFilesMax reports that this system has no limit on open files.
func openFilesMax() (n uint64, ok bool) { return 0, false }
