package archive

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"syscall"

	"github.com/balsa-raft/balsa/internal/base/oserr"
)

// The errors of reading an archive. Package balsa documents them.
var (
	ErrCorrupt     = errors.New("invalid backup")
	ErrEmpty       = errors.New("the archive has no full backup")
	ErrNotArchived = errors.New("the target is not restorable")
	ErrAmbiguous   = errors.New("the archive has several histories, and it is not clear which one is current")
	ErrTimeUnknown = errors.New("the writes around that time were archived without their times, by a member that " +
		"had restarted or was behind")
	ErrEncrypted = errors.New("the archive is encrypted")
)

// ErrUnreadable marks a download or a listing that the store has denied, or that a file system has failed.
var ErrUnreadable = errors.New("unreadable")

func markUnreadable(err error) error {
	fileFailed := errors.As(err, new(*fs.PathError)) && !isMissing(err)
	if fileFailed || errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	return err
}

// staysUnreadable reports whether err lasts until an operator acts: access is denied, as to cold storage, the file
// system is corrupt, or the object fails alone. Skipping a history after any other error could restore an older one.
func staysUnreadable(err error) bool {
	lasting := []error{fs.ErrPermission, errIsolated, syscall.EISDIR, oserr.NotDir}
	isCause := func(cause error) bool { return errors.Is(err, cause) }
	isCorrupt := oserr.Is(err, syscall.ELOOP) || oserr.Is(err, syscall.EBADMSG)
	return isCause(ErrUnreadable) && (isCorrupt || slices.ContainsFunc(lasting, isCause))
}

var errDownload = errors.New("download")

// isUnreadableObject is staysUnreadable, but false for a listing. The name of an object still shows what it holds.
func isUnreadableObject(err error) bool { return staysUnreadable(err) && errors.Is(err, errDownload) }

// isLost reports whether a restore must do without an object.
func isLost(err error) bool { return errors.Is(err, ErrCorrupt) || isUnreadableObject(err) }

func corrupt(name string, cause any) error {
	return fmt.Errorf("%w: object %s: %v", ErrCorrupt, name, cause)
}

// isMissing reports whether err means that the directory does not exist. The first upload creates it.
func isMissing(err error) bool { return errors.Is(err, fs.ErrNotExist) }
