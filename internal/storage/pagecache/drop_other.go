//go:build !linux || !(amd64 || arm64)

package pagecache

func drop(uintptr, int64, int64) {}
