//go:build !linux

package osfile

// BirthTime returns zero: on this system, a program can set a file's birth time.
func BirthTime(string) int64 { return 0 }
