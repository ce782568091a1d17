//go:build !unix

package offline

func (*Dir) restoreOwner() error { return nil }
