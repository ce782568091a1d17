package archiveurl

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/base/oserr"
)

// dirStore is an archive in a directory, for a process that may run in the sandbox of a systemd unit.
type dirStore struct {
	*objstore.Dir
	root string
	// mustExist keeps a host that lacks the mount from writing a part of the archive to its own disk.
	mustExist bool

	checkOnce sync.Once
	checked   chan struct{} // closed when isPrivate is set
	isPrivate bool
}

func openDir(root string) *dirStore {
	return &dirStore{Dir: objstore.NewDir(root), root: root, checked: make(chan struct{})}
}

func (d *dirStore) Put(ctx context.Context, name string, data []byte) error {
	d.checkOnce.Do(func() { go d.checkMount() }) // it may hang on a network file system
	select {
	case <-d.checked:
	case <-ctx.Done():
		return ctx.Err()
	}
	// The upload would succeed, and neither the doctor nor an alert would notice that there are no backups.
	if d.isPrivate {
		return dirError{kind: os.ErrPermission, text: d.root + " is in a private directory of the systemd unit " +
			"(PrivateTmp), which is deleted at each stop: set --backup-url to a directory outside /tmp and /var/tmp, " +
			"and list that in the unit's ReadWritePaths"}
	}
	if d.mustExist && !d.Exists(ctx) {
		return cmp.Or[error](ctx.Err(), dirError{kind: os.ErrPermission, text: "the cluster's archive " + d.root +
			" is not a directory on this host: mount it, or set --backup-url to its path here"})
	}
	err := d.Dir.Put(ctx, name, data)
	if oserr.Is(err, syscall.EROFS) {
		return dirError{kind: err, text: fmt.Sprintf("%v: under systemd, create the directory, add "+
			`ReadWritePaths=%s with "systemctl edit", and restart; otherwise mount it read-write`, err, d.root)}
	}
	return err
}

func (d *dirStore) checkMount() {
	defer close(d.checked)
	mounts, _ := os.ReadFile("/proc/self/mountinfo") // without it, there is no systemd either
	d.isPrivate = isPrivateTmp(string(mounts), existingAncestor(d.root))
}

// existingAncestor returns the longest part of a path that exists, with its symbolic links resolved.
func existingAncestor(path string) string {
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if resolved, err := filepath.EvalSymlinks(path); err == nil {
			return resolved
		}
	}
	return path
}

// isPrivateTmp reports whether dir is on a mount that systemd has made for PrivateTmp. mountinfo is as in proc(5).
func isPrivateTmp(mountinfo, dir string) (isPrivate bool) {
	const rootField, mountPointField = 3, 4
	longest := 0
	for line := range strings.Lines(mountinfo) {
		fields := strings.Fields(line)
		if len(fields) <= mountPointField {
			continue
		}
		mountPoint := strings.ReplaceAll(fields[mountPointField], `\040`, " ")
		// Of two mounts at one point, the later one hides the other.
		if strings.HasPrefix(dir+"/", mountPoint+"/") && len(mountPoint) >= longest {
			longest = len(mountPoint)
			isPrivate = strings.Contains(fields[rootField], "/systemd-private-")
		}
	}
	return isPrivate
}

// dirError has the kind of a failure, which decides whether package archive retries, and a text that says what to do.
type dirError struct {
	kind error
	text string
}

func (e dirError) Error() string { return e.text }
func (e dirError) Unwrap() error { return e.kind }

func (dirError) Is(target error) bool { return target == archive.ErrExplained }
