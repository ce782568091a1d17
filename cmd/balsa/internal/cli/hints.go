package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"syscall"

	"github.com/balsa-raft/balsa/vfs"
)

// WithHint adds what to do next to those errors of a start that people meet most often.
func WithHint(err error) error {
	var said *ExitError
	if errors.As(err, &said) {
		return err // the error says what to do already
	}
	var op *net.OpError
	var path *fs.PathError
	at := errors.As(err, &op) && op.Addr != nil
	switch {
	case errors.Is(err, syscall.EADDRINUSE) && at:
		return fmt.Errorf("%s is taken by another process: stop that one, or choose another port", op.Addr)
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("%w: stop the process that uses it, or choose another port", err)
	case errors.Is(err, syscall.EADDRNOTAVAIL) && at:
		return fmt.Errorf("%s is no address of this machine: choose one that it has, or 0.0.0.0 for all", op.Addr)
	case errors.Is(err, vfs.ErrLocked):
		return fmt.Errorf("%w: stop the Balsa that uses this folder, or choose another with --data-dir", err)
	case errors.Is(err, syscall.ENOSPC):
		return fmt.Errorf("%w: free some space, or move this folder to a larger disk", err)
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS):
		return fmt.Errorf("%w: let this user write there; only a server that is new may take another folder, with "+
			"--data-dir", err)
	case errors.As(err, &path) && !errors.Is(err, syscall.EIO):
		return fmt.Errorf("%w: choose a folder that this user may write with --data-dir", err)
	}
	return err
}
