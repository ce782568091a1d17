//go:build !unix

package platform

// OpenFilesMax reports that this system has no limit on open files.
func OpenFilesMax() (n uint64, ok bool) { return 0, false }
