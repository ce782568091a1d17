//go:build cgo && linux

package main

/*
#include <malloc.h>

static void limitMalloc(void) {
#ifdef __GLIBC__
	mallopt(M_MMAP_THRESHOLD, 128 << 10);
	mallopt(M_ARENA_MAX, 2);
#endif
}
*/
import "C"

// In a build with cgo, Pebble's blocks come from malloc. By default glibc has one arena per thread, and once it has
// freed a block of some size, it stops returning blocks of that size to the OS. With large values it then retains tens
// of megabytes that are unused and that no limit counts. The number of arenas is fixed early, so this cannot wait for
// main.
func init() { C.limitMalloc() }
