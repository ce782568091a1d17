//go:build !unix

package offline

// RestoreOwner does nothing.
func RestoreOwner(_, _ string) error { return nil }
