//go:build windows || plan9

package vfs

import "os"

// syncDir does nothing: these systems cannot sync a directory, they order the changes of names themselves.
func syncDir(*os.File) error { return nil }
