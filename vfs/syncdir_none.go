//go:build windows || plan9

package vfs

import "os"

// syncDir does nothing: these systems cannot sync a directory, and order directory updates themselves.
func syncDir(*os.File) error { return nil }
