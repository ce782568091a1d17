package diskprobe

import (
	"os"
	"syscall"
	"time"
)

// tmpFile is O_TMPFILE, which package syscall lacks. The file has no name, so a crash leaves nothing behind.
const tmpFile = 0x400000 | syscall.O_DIRECTORY

// timeFsyncs overwrites one block n times, as the WAL does in its preallocated segments. It stops at the first error.
func timeFsyncs(dir string, n int, took func(time.Duration)) {
	f, err := os.OpenFile(dir, os.O_WRONLY|tmpFile, 0o600)
	if err != nil {
		return
	}
	defer f.Close()
	for block := make([]byte, 4096); n > 0; n-- {
		started := time.Now()
		if _, err := f.WriteAt(block, 0); err != nil || syscall.Fdatasync(int(f.Fd())) != nil {
			return
		}
		took(time.Since(started))
	}
}
