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

// In a build with cgo, Pebble's blocks come from malloc. By default glibc has an arena for each thread, and stops
// returning blocks of a size to the system after it has freed one of that size. With large values it then keeps tens of
// megabytes that nobody uses and no limit counts. The number of arenas is fixed early, so this cannot wait for main.
func init() { C.limitMalloc() }
