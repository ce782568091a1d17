package autorestore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/vfs"
)

// staging is the path of a data directory into which another one is restored. The data directory may be a mount point,
// so the restored one is a subdirectory. Each change of state is one rename:
//
//	auto-restore/partial         being written or deleted; a restart deletes it
//	auto-restore/prepared-PLAN   complete and durable; a restart uses or deletes it
//	auto-restore/committed       its entries are being moved up; a restart moves the rest
type staging string

const (
	stagingName    = "auto-restore"
	partialName    = "partial"
	preparedPrefix = "prepared-"
	committedName  = "committed"
)

func (s staging) path(name string) string { return filepath.Join(string(s), stagingName, name) }

// prepared returns the name of the prepared directory, or "".
func (s staging) prepared() string {
	entries, _ := os.ReadDir(s.path(""))
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), preparedPrefix) {
			return e.Name()
		}
	}
	return ""
}

// cluster returns the ID of the prepared cluster, or 0.
func (s staging) cluster() uint64 {
	if cluster, _, err := balsa.FolderOwner(s.path(s.prepared())); err == nil {
		return cluster
	}
	return 0
}

func (s staging) has(plan string) bool {
	return s.prepared() == preparedPrefix+plan && s.cluster() != 0
}

// prepare replaces what is staged with the data directory that restore creates.
func (s staging) prepare(plan string, restore func(dir string) error) error {
	if err := errors.Join(s.checkEmpty(), s.discard()); err != nil {
		return err
	}
	if err := restore(s.path(partialName)); err != nil {
		return errors.Join(err, s.discard())
	}
	return s.rename(partialName, preparedPrefix+plan)
}

// checkEmpty protects a directory that has lost only its identity: its WAL may be newer than the archive.
func (s staging) checkEmpty() error {
	entries, err := os.ReadDir(string(s))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if !slices.Contains([]string{stagingName, "lock", "lost+found", "fixtures"}, e.Name()) { // see --auto-tls
			return fmt.Errorf("the data directory %s is not empty: move %s out of it", s, e.Name())
		}
	}
	return err
}

func (s staging) discard() error {
	if name := s.prepared(); name != "" {
		if err := s.rename(name, partialName); err != nil {
			return err
		}
	}
	return os.RemoveAll(s.path(""))
}

func (s staging) commit() error {
	if err := s.rename(s.prepared(), committedName); err != nil {
		return err
	}
	return s.finishCommit()
}

func (s staging) rename(from, to string) error { return renameDurably(s.path(from), s.path(to)) }

// finishCommit does nothing unless a commit has started. The identity and its mirror move last, so that a start without
// --backup-auto-restore cannot take half of the files for a member.
func (s staging) finishCommit() error {
	from := s.path(committedName)
	if _, err := os.Stat(from); err != nil {
		return nil
	}
	names, err := vfs.OS().List(from)
	if err != nil {
		return err
	}
	last := []string{"identity", "mirror"}
	slices.SortFunc(names, func(a, b string) int { return slices.Index(last, a) - slices.Index(last, b) })
	for _, name := range names {
		if err := renameDurably(filepath.Join(from, name), filepath.Join(string(s), name)); err != nil {
			return fmt.Errorf("move the restored files into place: %w", err)
		}
	}
	return s.discard()
}

func renameDurably(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return errors.Join(vfs.OS().SyncDir(filepath.Dir(to)), vfs.OS().SyncDir(filepath.Dir(from)))
}
