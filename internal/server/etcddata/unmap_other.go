//go:build !linux

package etcddata

func (db *DB) dropPages() {}
