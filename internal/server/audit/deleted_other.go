//go:build !unix

package audit

import "io/fs"

// isDeleted is false, because Windows deletes no file that is open.
func isDeleted(fs.FileInfo) bool { return false }
