//go:build !linux

package precheck

// Permissions and free space are checked only on Linux.

func asOwnerOf(_ string, do func(user string)) error {
	do("this user")
	return nil
}

func checkAccess(string, uint32) error { return nil }

func freeBytes(string) (_ uint64, ok bool) { return 0, false }
