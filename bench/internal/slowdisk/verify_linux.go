package slowdisk

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// verify checks that reads of the device take the delay, and wait in parallel.
func verify(device string, delay time.Duration) error {
	const readers, attempts = 16, 100 // busy CPUs can slow down any single attempt
	f, err := os.OpenFile(device, os.O_RDONLY|unix.O_DIRECT, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	aligned, err := unix.Mmap(-1, 0, readers*blockBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		return err
	}
	defer unix.Munmap(aligned)
	for range attempts {
		var all sync.WaitGroup
		start, errs := time.Now(), make([]error, readers)
		for i := range readers {
			all.Go(func() { errs[i] = timedRead(f, aligned[i*blockBytes:][:blockBytes], int64(i)<<20, delay) })
		}
		all.Wait()
		if err := errors.Join(errs...); err != nil || time.Since(start) < readers*delay {
			return err
		}
	}
	return fmt.Errorf("reads of %s do not wait in parallel: choose a longer delay, or use a newer kernel", device)
}

func timedRead(f *os.File, b []byte, offset int64, delay time.Duration) error {
	start := time.Now()
	_, err := f.ReadAt(b, offset)
	if took := time.Since(start); err == nil && took < delay {
		return fmt.Errorf("a read of %s took %v, want at least %v", f.Name(), took, delay)
	}
	return err
}
