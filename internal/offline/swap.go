package offline

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/internal/memberfiles"
	"github.com/balsa-raft/balsa/internal/recovery"
)

// swap replaces the files of a server's directory by those of the new cluster. The directory itself may be a mount
// point, so it cannot be renamed.
//
// The old identity is fenced first and replaced last, so no server starts in between. The name of the directory with
// the new files says how far the swap is.
type swap struct {
	*Dir
	plan *recovery.Plan
}

const (
	buildName = "recovery.tmp"
	planName  = "plan.json" // a copy among the new files: no other plan can complete the swap
)

// OldFiles returns the subdirectory in which Apply keeps the files of the old cluster.
func OldFiles(p *recovery.Plan) string { return "before-" + p.NewCluster.String() }

func (s swap) ready() string { return s.join("recovery-" + s.plan.NewCluster.String() + ".ready") }
func (s swap) installing() string {
	return s.join("recovery-" + s.plan.NewCluster.String() + ".install")
}
func (s swap) hasBegun() bool { return exists(s.ready()) || exists(s.installing()) }

func (s swap) begin() error {
	if checkSmall(s.join("identity")) != nil { // its mirror is about to move
		if err := copyFile(s.join("mirror/identity"), s.join("identity")); err != nil {
			return err
		}
	}
	plan := bytes.NewReader(recovery.File{Plan: s.plan}.Encode())
	if err := writeFile(filepath.Join(s.join(buildName), planName), plan); err != nil {
		return err
	}
	if err := host.Fence(writable, s.path, uint64(s.plan.NewCluster)); err != nil {
		return err
	}
	if err := rename(s.join(buildName), s.ready()); err != nil {
		return err
	}
	return s.run()
}

func (s swap) run() error {
	if exists(s.ready()) {
		if err := s.moveOld(); err != nil {
			return err
		}
		if err := rename(s.ready(), s.installing()); err != nil {
			return err
		}
	}
	names, err := writable.List(s.installing())
	names = slices.DeleteFunc(names, func(n string) bool { return n == "identity" || n == "lock" || n == planName })
	for _, name := range append(names, "identity") {
		if err == nil {
			err = rename(filepath.Join(s.installing(), name), s.join(name))
		}
	}
	if err != nil {
		return err
	}
	return s.cleanUp()
}

func (s swap) moveOld() error {
	old := s.join(OldFiles(s.plan))
	err := writable.MkdirAll(filepath.Join(old, "wal"))
	// The WAL's directory may be a mount point, so only its segments move.
	names := slices.DeleteFunc(memberfiles.All(), func(name string) bool { return name == "wal" })
	for _, from := range s.glob(append(names, "wal/wal-*")...) {
		if err != nil {
			break
		}
		name, _ := filepath.Rel(s.path, from)
		to := filepath.Join(old, name)
		if name == "identity" || name == "fenced" {
			err = copyFile(from, to)
		} else if err = rename(from, to); errors.Is(err, syscall.EXDEV) { // the WAL has its own disk
			if err = copyFile(from, to); err == nil {
				err = errors.Join(os.Remove(from), writable.SyncDir(filepath.Dir(from)))
			}
		}
	}
	return err
}

func (s swap) cleanUp() error {
	// A process may have been killed before the new identity was durable. Without the fence, the old one could start.
	if err := writable.SyncDir(s.path); err != nil {
		return err
	}
	if host.CheckFence(readOnly, s.path, uint64(s.plan.NewCluster)) == nil { // else it is a later plan's
		if err := os.RemoveAll(s.join("fenced")); err != nil {
			return err
		}
	}
	return os.RemoveAll(s.installing())
}

// rename is durable. Tests replace it.
var rename = func(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return errors.Join(writable.SyncDir(filepath.Dir(to)), writable.SyncDir(filepath.Dir(from)))
}

func copyFile(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	return writeFile(to, source)
}

func writeFile(to string, source io.Reader) error {
	target, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, target.Sync(), target.Close(), writable.SyncDir(filepath.Dir(to)))
}
