package datadir

import (
	"bytes"
	"encoding/binary"

	"github.com/balsa-raft/balsa/vfs"
)

// Served is the newest state that a server had shown to its clients when it stopped. Revision is zero if that is not
// known, as after a crash.
type Served struct {
	Revision     int64
	AuthRevision uint64
}

// servedFile has the epoch of the process that wrote it, and the fields of Served, u64 each. Every start changes the
// epoch, so the file never outlives the next one, also not one by an older release.
var servedFile = File{Name: ServedName, Noun: "a record of served state", Magic: "BALSASV1", BodyBytes: 24}

// Write records s. The caller holds the directory's lock, and serves no more clients.
func (s Served) Write(fsys vfs.FS, dir string) error {
	epoch, err := epochFile.Read(fsys, dir)
	if err != nil {
		return err
	}
	body := binary.LittleEndian.AppendUint64(bytes.Clone(epoch), uint64(s.Revision))
	return servedFile.Write(fsys, dir, binary.LittleEndian.AppendUint64(body, s.AuthRevision))
}

// ReadServed returns what the last process in dir has recorded, or zero. Call it before the next epoch starts.
func ReadServed(fsys vfs.FS, dir string) Served {
	body, err := servedFile.Read(fsys, dir)
	if err != nil {
		return Served{}
	}
	epoch, err := epochFile.Read(fsys, dir)
	//mutant:false 2 served-state-outlives-a-start
	if err != nil || !bytes.Equal(epoch, body[:8]) {
		return Served{}
	}
	le := binary.LittleEndian
	return Served{Revision: int64(le.Uint64(body[8:])), AuthRevision: le.Uint64(body[16:])}
}
