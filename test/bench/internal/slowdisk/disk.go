// Package slowdisk mounts ext4 on a block device whose reads take a given time. It needs Linux and root.
//
// The device is a loop device with direct I/O on a FUSE file, which a child process serves from a sparse image. So the
// delay is below the page cache: it applies to page faults too, and a cached read costs nothing extra. Writes go to the
// image's page cache, and flushes do nothing, so an image does not survive a crash of the host.
package slowdisk

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Command is the first argument of the child process. The binary must pass the others to Serve.
const Command = "slow-disk"

const blockBytes, sectorBytes = 4096, 512

// Disk is a mounted image.
type Disk struct {
	dir, device string
	server      *exec.Cmd
	requests    io.WriteCloser
	responses   io.Reader
}

// Mount mounts an image at dir, without a delay. If the image does not exist, it is created with the given capacity.
func Mount(image, dir string, capacity int64) (_ *Disk, err error) {
	if err := errors.Join(format(image, capacity), os.MkdirAll(dir, 0o700)); err != nil {
		return nil, err
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	// At the usual priority, busy CPUs would add to the delay.
	d := &Disk{dir: dir, server: command("nice", "-n", "-20", self, Command, image, dir)}
	d.server.Stderr = os.Stderr
	if d.requests, err = d.server.StdinPipe(); err != nil {
		return nil, err
	}
	if d.responses, err = d.server.StdoutPipe(); err != nil {
		return nil, err
	}
	if err := d.server.Start(); err != nil {
		return nil, err
	}
	if _, err := fmt.Fscanln(d.responses, &d.device); err != nil {
		return nil, fmt.Errorf("mount %s: %w", image, errors.Join(err, d.Close()))
	}
	return d, nil
}

func format(image string, capacity int64) error {
	if _, err := os.Stat(image); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	// Lazy initialization would write during a measurement.
	_, err := run("mkfs.ext4", "-q", "-m", "0", "-i", "131072", "-b", strconv.Itoa(blockBytes),
		"-E", "lazy_itable_init=0,lazy_journal_init=0", image, strconv.FormatInt(capacity/blockBytes, 10))
	return err
}

// SetDelay sets the time of each read, and returns the median of some actual reads. From then on, deleted files keep
// their space in the image until the next Mount, because a discard blocks all other requests.
func (d *Disk) SetDelay(delay time.Duration) (time.Duration, error) {
	if _, err := run("mount", "-o", "remount,nodiscard", d.dir); err != nil {
		return 0, err
	}
	if _, err := fmt.Fprintln(d.requests, int64(delay)); err != nil {
		return 0, err
	}
	if _, err := fmt.Fscanln(d.responses, new(string)); err != nil {
		return 0, err
	}
	return verify(d.device, delay)
}

// Stats are the kernel's counters of the device.
type Stats struct {
	Reads, ReadBytes, WrittenBytes int64
	ReadTime                       time.Duration // the sum over all reads
}

// Stats returns the current counters. Only their differences are meaningful, because loop devices are reused.
func (d *Disk) Stats() (Stats, error) {
	text, err := os.ReadFile(filepath.Join("/sys/block", filepath.Base(d.device), "stat"))
	if err != nil {
		return Stats{}, err
	}
	var reads, read, milliseconds, written, unused int64
	_, err = fmt.Sscan(string(text), &reads, &unused, &read, &milliseconds, &unused, &unused, &written)
	return Stats{reads, read * sectorBytes, written * sectorBytes, time.Duration(milliseconds) * time.Millisecond}, err
}

// PID returns the ID of the process that serves the device.
func (d *Disk) PID() int { return d.server.Process.Pid }

// Close unmounts the image, and waits until its last file is closed. The exit of this process unmounts it too.
func (d *Disk) Close() error { return errors.Join(d.requests.Close(), d.server.Wait()) }

// command returns a command in its own process group. Ctrl-C would otherwise stop it before the unmount.
func command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return cmd
}

func run(name string, args ...string) (string, error) {
	cmd, stderr := command(name, args...), &bytes.Buffer{}
	cmd.Stderr = stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", cmd, err, bytes.TrimSpace(stderr.Bytes()))
	}
	return strings.TrimSpace(string(out)), nil
}
