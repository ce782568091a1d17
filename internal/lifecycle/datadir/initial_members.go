package datadir

import (
	"errors"
	"io/fs"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// InitialMembersFile has the cluster's initial configuration, encoded as in a log entry. No log has that configuration
// until the first leader appends it. The file keeps it until then, so that a restart may omit it, or give other
// addresses.
var InitialMembersFile = File{
	Name: "founders", Noun: "a founders", Magic: "BALSAFO1", BodyBytes: 64 << 10, Varies: true,
}

// InitialMembers returns the initial configuration: given or, if that is empty, the stored one, which may be empty too.
// It stores the first one that is given.
func InitialMembers(fsys vfs.FS, dir string, given raft.Configuration) (raft.Configuration, error) {
	content, err := InitialMembersFile.ReadContent(fsys, dir)
	switch {
	case errors.Is(err, fs.ErrNotExist) && len(given.Members) == 0:
		return given, nil
	case errors.Is(err, fs.ErrNotExist):
		return given, WriteInitialMembers(fsys, dir, given)
	case err != nil:
		return given, err
	case len(given.Members) > 0:
		return given, nil // its addresses are newer
	}
	stored, err := DecodeInitialMembers(content)
	if err != nil {
		return given, InitialMembersFile.WrapError(dir, err)
	}
	return stored, nil
}

// WriteInitialMembers replaces InitialMembersFile in dir.
func WriteInitialMembers(fsys vfs.FS, dir string, c raft.Configuration) error {
	return InitialMembersFile.Write(fsys, dir, raft.AppendConfiguration(nil, c))
}

// DecodeInitialMembers decodes the content of InitialMembersFile.
func DecodeInitialMembers(content []byte) (c raft.Configuration, err error) {
	body, err := InitialMembersFile.decode(content)
	if err != nil {
		return c, err
	}
	return raft.DecodeConfiguration(body)
}
