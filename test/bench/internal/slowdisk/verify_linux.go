package slowdisk

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const probeReads = 32

// verify checks that reads of the device take the delay, and wait in parallel. It returns the median of single reads.
func verify(device string, delay time.Duration) (time.Duration, error) {
	f, err := os.OpenFile(device, os.O_RDONLY|unix.O_DIRECT, 0)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	// Direct I/O needs aligned memory.
	b, err := unix.Mmap(-1, 0, probeReads*blockBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		return 0, err
	}
	defer unix.Munmap(b)
	read := func(i int) error {
		_, err := f.ReadAt(b[i*blockBytes:][:blockBytes], int64(i)<<20) // the kernel would merge adjacent reads
		return err
	}
	var times []time.Duration
	for i := range probeReads {
		start := time.Now()
		if err := read(i); err != nil {
			return 0, err
		}
		times = append(times, time.Since(start))
	}
	if slices.Sort(times); times[0] < delay {
		return 0, fmt.Errorf("a read of %s took %v, want at least %v", device, times[0], delay)
	}
	return times[probeReads/2], verifyParallel(read, delay)
}

func verifyParallel(read func(int) error, delay time.Duration) error {
	const attempts = 100 // busy CPUs can slow down any single one
	// A short read keeps its P, so only GOMAXPROCS of them would overlap.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(probeReads))
	for range attempts {
		var all sync.WaitGroup
		start, errs := time.Now(), make([]error, probeReads)
		for i := range probeReads {
			all.Go(func() { errs[i] = read(i) })
		}
		all.Wait()
		if err := errors.Join(errs...); err != nil || time.Since(start) < probeReads*delay/2 {
			return err
		}
	}
	return errors.New("reads of the loop device do not wait in parallel: choose a longer delay, or use a newer kernel")
}
