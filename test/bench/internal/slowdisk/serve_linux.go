package slowdisk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// queueDepth is how many requests a loop device has in flight.
const queueDepth = 128

// Serve is the child process. It mounts an image at a directory, prints the device, and applies each delay that it
// reads. It unmounts at the end of its input.
//
// Only other processes may access the mounts: one that waits for its own FUSE file cannot be killed.
func Serve(args []string, requests io.Reader, responses io.Writer) error {
	if len(args) != 2 {
		return errors.New("pass an image and a directory")
	}
	signal.Ignore(syscall.SIGPIPE) // the parent may be gone
	runtime.GOMAXPROCS(16)         // a sleeping read holds a P, for which other requests would wait
	dir := args[1]
	image, err := os.OpenFile(args[0], os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer image.Close()
	file := &imageFile{fd: int(image.Fd())}
	if err := unix.Flock(file.fd, unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return fmt.Errorf("lock %s: %w: stop the processes that use it", image.Name(), err)
	}
	root := &fs.Inode{}
	server, err := fs.Mount(dir, root, &fs.Options{MountOptions: fuse.MountOptions{
		DirectMountStrict: true, DisableXAttrs: true, DisableSplice: true, MaxWrite: 1 << 20,
		// Without these, the device would serve one request at a time.
		ExtraCapabilities: fuse.CAP_ASYNC_DIO, MaxBackground: 2 * queueDepth,
	}})
	if err != nil {
		return fmt.Errorf("mount FUSE at %s: %w", dir, err)
	}
	defer server.Wait()
	root.AddChild("image", root.NewPersistentInode(context.Background(), file, fs.StableAttr{}), true)
	device, err := mountDevice(filepath.Join(dir, "image"))
	if err != nil {
		return err
	}
	run("fstrim", dir) // a failure only wastes space
	for delay := int64(0); err == nil; _, err = fmt.Fscanln(requests, &delay) {
		file.setDelay(time.Duration(delay))
		fmt.Fprintln(responses, device)
	}
	_, err = run("umount", "--lazy", dir)
	return err
}

// mountDevice replaces the FUSE mount with the file system in its file. The kernel releases the loop device and the
// FUSE connection when that is unmounted.
func mountDevice(file string) (device string, err error) {
	dir := filepath.Dir(file)
	device, err = run("losetup", "--find", "--show", "--direct-io=on", "--sector-size", strconv.Itoa(blockBytes), file)
	if err == nil {
		defer run("losetup", "--detach", device)
	}
	_, unmountErr := run("umount", "--lazy", dir)
	if err = errors.Join(err, unmountErr); err == nil {
		_, err = run("mount", "-t", "ext4", "-o", "discard", device, dir)
	}
	return device, err
}

// imageFile passes the loop device's requests to the image.
type imageFile struct {
	fs.Inode
	fd    int
	delay atomic.Int64
}

func (f *imageFile) setDelay(delay time.Duration) {
	if delay > 0 {
		// Writeback of earlier writes, and readahead, would slow down the reads that miss the image's page cache.
		unix.Fdatasync(f.fd)
		unix.Fadvise(f.fd, 0, 0, unix.FADV_RANDOM)
	}
	f.delay.Store(int64(delay))
}

func (f *imageFile) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_DIRECT_IO | fuse.FOPEN_PARALLEL_DIRECT_WRITES, fs.OK
}

func (f *imageFile) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	var stat syscall.Stat_t
	err := syscall.Fstat(f.fd, &stat)
	out.FromStat(&stat)
	return fs.ToErrno(err)
}

// Statfs provides the block size, without which the loop device supports no discards.
func (f *imageFile) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	out.Bsize = blockBytes
	return fs.OK
}

func (f *imageFile) Read(_ context.Context, _ fs.FileHandle, b []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	due := time.Now().Add(time.Duration(f.delay.Load()))
	n, err := unix.Pread(f.fd, b, offset)
	for time.Now().Before(due) {
		rest := unix.NsecToTimespec(int64(time.Until(due)))
		unix.Nanosleep(&rest, nil) // time.Sleep is up to a millisecond late
	}
	return fuse.ReadResultData(b[:max(n, 0)]), fs.ToErrno(err)
}

func (f *imageFile) Write(_ context.Context, _ fs.FileHandle, b []byte, offset int64) (uint32, syscall.Errno) {
	n, err := unix.Pwrite(f.fd, b, offset)
	return uint32(max(n, 0)), fs.ToErrno(err)
}

func (f *imageFile) Allocate(_ context.Context, _ fs.FileHandle, offset, size uint64, mode uint32) syscall.Errno {
	return fs.ToErrno(unix.Fallocate(f.fd, mode, int64(offset), int64(size)))
}

// Fsync makes the kernel complete all flushes itself. The loop device starts no read while it waits for one.
func (f *imageFile) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	return syscall.ENOSYS
}
