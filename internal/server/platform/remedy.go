package platform

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"syscall"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/vfs"
)

// Remedy adds advice to the operating system's most common errors at a start.
func Remedy(err error) error {
	var op *net.OpError
	var path *fs.PathError
	at := errors.As(err, &op) && op.Addr != nil
	switch {
	case errors.Is(err, archive.ErrExplained):
		return err
	case errors.Is(err, archive.ErrUnreadable) && errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: give this user read access to the backup archive", err)
	case errors.Is(err, archive.ErrUnreadable):
		return fmt.Errorf("%w: check the backup archive's path and its storage", err)
	case oserr.Is(err, syscall.EADDRINUSE) && at:
		return fmt.Errorf("%s is in use by another process: stop that process, or choose another port", op.Addr)
	case oserr.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("%w: stop the process that uses it, or choose another port", err)
	case oserr.Is(err, syscall.EADDRNOTAVAIL) && at:
		return fmt.Errorf("%s is not an address of this host: use one of its addresses, or 0.0.0.0 for all", op.Addr)
	case errors.Is(err, vfs.ErrLocked):
		return fmt.Errorf("%w: stop the Balsa process that uses this directory, or choose another with --data-dir", err)
	case oserr.Is(err, syscall.ENOSPC):
		return fmt.Errorf("%w: free some space, or move this directory to a larger disk; if it has free bytes, check "+
			"its inodes with df -i", err)
	case oserr.Is(err, syscall.EDQUOT):
		return fmt.Errorf("%w: raise the disk quota of this user or volume, or delete other files", err)
	case oserr.Is(err, syscall.EFBIG):
		return fmt.Errorf("%w: raise the file size limit (ulimit -f, or LimitFSIZE in the systemd unit)", err)
	case oserr.Is(err, syscall.EMFILE):
		return fmt.Errorf("%w: raise the limit on open files (ulimit -n, or LimitNOFILE in the systemd unit)", err)
	case errors.Is(err, syscall.ENFILE):
		return fmt.Errorf("%w: raise the host's limit on open files (sysctl fs.file-max)", err)
	case errors.As(err, &path) && oserr.Is(err, syscall.ENOMEM):
		return fmt.Errorf("%w: free memory on this host, or raise the memory limit of this process", err)
	case errors.As(err, &path) && oserr.IsDataLoss(path.Err):
		return fmt.Errorf("%w: the disk may be failing: check the kernel log (dmesg), and repair the file system or "+
			"replace the disk", err)
	case oserr.Is(err, syscall.EROFS):
		return fmt.Errorf("%w: if the kernel log (dmesg) shows disk errors, repair the file system or replace the "+
			"disk; otherwise mount it read-write, or list it in the systemd unit's ReadWritePaths", err)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: give this user write access; change --data-dir only for a new member", err)
	case errors.As(err, &path) && errors.Is(err, fs.ErrNotExist) && path.Op != "mkdir":
		return fmt.Errorf("%w: check the path", err)
	case errors.As(err, &path) && errors.As(path.Err, new(syscall.Errno)):
		return fmt.Errorf("%w: choose a directory that this user may write to with --data-dir", err)
	}
	return err
}
