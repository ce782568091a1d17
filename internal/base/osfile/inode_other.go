//go:build !linux && !darwin

package osfile

// Inode fails: this system has no change time that a copy cannot keep.
func Inode(string) (inode uint64, changed int64, ok bool) { return 0, 0, false }

func durableFields(string) (keepsInode, keepsBirth bool) { return false, false }
