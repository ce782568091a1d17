package datadir

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// BackupMarker is the file in BackupMarkersDir that says that an archive has had a backup of a group. Its body is
//
//	cluster ID u64 | incarnation u64 | count of previous cluster IDs u64 | archive u64
//
// so it does not count after a restore or a forced new cluster, or for another archive.
type BackupMarker struct {
	FS      vfs.FS
	Dir     string       // the member's directory
	Group   raft.GroupID // zero, except for the groups of a host
	Archive uint64       // a hash of the archive's location
}

func (m BackupMarker) file() *File {
	return &File{Name: fmt.Sprintf("%016x", uint64(m.Group)), Noun: "a backup marker", Magic: "BALSABM1", BodyBytes: 32}
}

func (m BackupMarker) dir() string { return fspath.Join(m.Dir, BackupMarkersDir) }

func (m BackupMarker) body() (b []byte, _ error) {
	id, err := ReadManifest(m.FS, m.Dir)
	for _, n := range []uint64{id.ClusterID, id.Incarnation, uint64(len(id.Former)), m.Archive} {
		b = binary.LittleEndian.AppendUint64(b, n)
	}
	return b, err
}

// Exists reports whether the directory has the marker.
func (m BackupMarker) Exists() (bool, error) {
	stored, err := m.file().Read(m.FS, m.dir())
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	body, err := m.body()
	return err == nil && bytes.Equal(stored, body), err
}

// Write durably replaces the group's marker.
func (m BackupMarker) Write() error {
	body, err := m.body()
	if err == nil {
		err = m.FS.MkdirAll(m.dir())
	}
	if err != nil {
		return err
	}
	return m.file().Write(m.FS, m.dir(), body)
}

// Remove deletes the group's marker, if it has one for any archive.
func (m BackupMarker) Remove() error {
	if err := m.FS.Remove(fspath.Join(m.dir(), m.file().Name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
