// Package appdata recognizes the data directories and the backup files of applications that embed Balsa. Only the
// application can read its state. Without this check, the server and its commands would take that state for a corrupt
// key-value store.
package appdata

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/balsa-raft/balsa/internal/node"
)

// Kind is the type of an application's data.
type Kind string

// The kinds.
const (
	BackupFile Kind = "application backup"
	DataDir    Kind = "application folder"
)

// Error says that a file or a directory is an application's, and not a server's.
type Error struct {
	Kind Kind
	// Backup describes a BackupFile, whose checksums are valid.
	Backup node.Backup
	// IsHost means that a DataDir is of balsa.OpenHost.
	IsHost bool
}

// Describe returns a noun phrase for the data.
func (e *Error) Describe() string {
	switch {
	case e.Kind == BackupFile:
		return fmt.Sprintf("a backup of an application that embeds Balsa, with the state machine %q", e.Backup.Machine)
	case e.IsHost:
		return "the data directory of an application that embeds Balsa as a host with many groups"
	}
	return "the data directory of an application that embeds Balsa"
}

// Advice says how the application reads the data.
func (e *Error) Advice() string {
	switch {
	case e.Kind == BackupFile:
		return "restore it in that application, with balsa.Restore"
	case e.IsHost:
		return "open it in that application, with balsa.OpenHost"
	}
	return "read it in that application, with balsa.Open or balsa.LoadDataDir"
}

func (e *Error) Error() string {
	return fmt.Sprintf("it is %s, and has no keys of a server: %s", e.Describe(), e.Advice())
}

const backupMagic = "BLSb"

// CheckFile returns an *Error for an intact file from balsa.Node.Backup, and another error for a corrupt one. It reads
// only the start of any other file.
func CheckFile(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	start := make([]byte, len(backupMagic))
	if _, err := file.ReadAt(start, 0); err != nil && err != io.EOF {
		return err
	}
	if !bytes.Equal(start, []byte(backupMagic)) {
		return nil
	}
	backup, err := node.ReadBackup(file)
	if failed, ok := errors.AsType[*os.PathError](err); ok { // the file may be intact
		return failed
	}
	if err != nil {
		return fmt.Errorf("it is a backup of an application that embeds Balsa, but it is corrupt: %w; use another copy",
			err)
	}
	return &Error{Kind: BackupFile, Backup: backup}
}
