// Package openfiles says how many file descriptors a store uses, so that a server's listeners leave them free.
package openfiles

// The bounds of ForStore. An open file takes about 2 KiB of memory.
const StoreMin, StoreMax = 32, 1 << 15

// ForStore returns the descriptors of a store in a process with the given limit.
func ForStore(limit uint64) int { return int(min(max(limit/8, StoreMin), StoreMax)) }
