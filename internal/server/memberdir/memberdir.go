// Package memberdir finds a server's files, and keeps them in the subdirectory member of its data directory.
//
// Locate chooses the data directory, and Place.InspectFor says what a start finds there. Neither changes a file.
//
// The methods of Dirs move the files into member/, link to those on other disks, and set aside the files of a member
// that a restore has displaced. See docs/adr/0039. Their caller holds the lock of datadir.MemberDir, and each can be
// repeated after a crash.
package memberdir

import (
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// Dirs are the directories of a server.
type Dirs struct {
	FS   vfs.FS // symbolic links are read and created with package os instead
	Data string // --data-dir
	WAL  string // --wal-dir, or empty

	PlaceholderDB bool // --placeholder-db
}

func (d Dirs) flat(name string) string   { return fspath.Join(d.Data, name) }
func (d Dirs) nested(name string) string { return fspath.Join(datadir.Nested(d.Data), name) }

// failStop keeps an operation from going on after a failed read, which its predicates take for an absence.
func (d Dirs) failStop(operation func(Dirs) error) error {
	return datadir.FailStop(d.FS, func(fsys vfs.FS) error {
		d.FS = fsys
		return operation(d)
	})
}

// inOrder stops at the first error.
func inOrder(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}
