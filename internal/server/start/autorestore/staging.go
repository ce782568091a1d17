package autorestore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/internal/server/offline/restore"
	"github.com/balsa-raft/balsa/vfs"
)

// staging is the path of a member directory into which another one is restored. It may be a mount point,
// so the restored one is a subdirectory. Each change of state is one rename:
//
//	auto-restore/partial         being written or deleted; a restart deletes it
//	auto-restore/prepared-PLAN   complete and durable; a restart uses or deletes it
//	auto-restore/committed       see datadir.Install
type staging string

const (
	partialName    = "partial"
	preparedPrefix = "prepared-"
)

func (s staging) path(name string) string {
	return filepath.Join(string(s), datadir.Restore.Work, name)
}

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
	if cluster, _, err := balsa.DataDirOwner(s.path(s.prepared())); err == nil {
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
	names, err := datadir.Contents(vfs.OS(), string(s))
	for _, name := range names {
		if slices.Contains(datadir.Entries(), name) && name != datadir.OriginName { // an interrupted join leaves that
			return fmt.Errorf("the data directory %s is not empty: move %s out of it, or only its contents if it is "+
				"a mount point or a symbolic link", s, name)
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
	return osfile.RemoveAll(s.path(""))
}

func (s staging) commit(dirs memberdir.Dirs) error {
	return restore.Install(dirs, string(s), s.path(s.prepared()))
}

func (s staging) rename(from, to string) error {
	return datadir.Rename(vfs.OS(), s.path(from), s.path(to))
}
