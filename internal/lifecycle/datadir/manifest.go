package datadir

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/vfs"
)

// Manifest is the content of the identity file. Version 1 of the file has only an Identity. A directory gets version 2,
// with the other fields, when it is forced to be a new cluster or is restored. Binaries that know only version 1 reject
// version 2.
type Manifest struct {
	Identity
	// PreviousIDs are the directory's previous cluster IDs, oldest first. Its snapshots may carry them, and so may the
	// configuration that it is opened with.
	PreviousIDs []uint64
	// Unfinished: the directory was forced to be a new cluster, but its log does not have the single-member
	// configuration yet. Every start completes that first.
	Unfinished bool
	// Forced: the last start requested a new cluster. If the next one does too, the flag may only have been left in
	// place.
	Forced bool
	// Restoring: a restore has not completed. The directory must not be opened.
	Restoring bool
}

// ErrPartialRestore is wrapped by the error for a directory whose restore has not completed.
var ErrPartialRestore = errors.New("the directory is only partially restored, because the restore failed or was " +
	"interrupted; restore it again, or delete it")

// manifestFile is version 2 of the identity file: the fields of version 1, flags u32, number of previous cluster IDs
// u32, their IDs u64 each.
var manifestFile = File{
	Name: IdentityName, Noun: "an identity", Magic: "BALSAID2",
	BodyBytes: manifestBytes + 8*PreviousIDsMax, Varies: true,
}

const (
	manifestBytes = identityBytes + 2*4 // without the previous cluster IDs
	// PreviousIDsMax bounds the previous cluster IDs of a directory.
	PreviousIDsMax = 1000

	flagUnfinished, flagForced, flagRestoring = 1, 2, 4 // flags
)

func (m Manifest) body() []byte {
	var flags uint32
	if m.Unfinished {
		flags |= flagUnfinished
	}
	if m.Forced {
		flags |= flagForced
	}
	if m.Restoring {
		flags |= flagRestoring
	}
	b := binary.LittleEndian.AppendUint32(m.Identity.body(), flags)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(m.PreviousIDs)))
	for _, id := range m.PreviousIDs {
		b = binary.LittleEndian.AppendUint64(b, id)
	}
	return b
}

// decodeManifest decodes either version of the identity file.
func decodeManifest(content []byte) (m Manifest, err error) {
	if !manifestFile.hasMagic(content) {
		m.Identity, err = decodeIdentity(content)
		return m, err
	}
	if len(content) < len(manifestFile.Magic)+manifestBytes+4 {
		return m, ErrChecksum
	}
	body, err := manifestFile.decode(content)
	if err != nil {
		return m, err
	}
	le := binary.LittleEndian
	flags, count := le.Uint32(body[identityBytes:]), le.Uint32(body[identityBytes+4:])
	previous := body[manifestBytes:]
	known := flags <= flagUnfinished|flagForced|flagRestoring
	hasValidCount := count > 0 && count <= PreviousIDsMax && uint64(len(previous)) == 8*uint64(count)
	if !known || !hasValidCount {
		return m, fmt.Errorf("it is not an identity file of this version: flags %x, %d former clusters", flags, count)
	}
	m.Identity = identityOf(body)
	m.Unfinished, m.Forced, m.Restoring = flags&flagUnfinished != 0, flags&flagForced != 0, flags&flagRestoring != 0
	for ; len(previous) > 0; previous = previous[8:] {
		m.PreviousIDs = append(m.PreviousIDs, le.Uint64(previous))
	}
	return m, nil
}

// ReadManifest reads the identity file in dir. The error wraps fs.ErrNotExist if dir is not a data directory yet, and
// ErrPartialRestore if it must not be opened.
func ReadManifest(fsys vfs.FS, dir string) (Manifest, error) {
	content, err := manifestFile.ReadContent(fsys, dir)
	if err != nil {
		return Manifest{}, err
	}
	m, err := decodeManifest(content)
	if err == nil && m.Restoring {
		err = ErrPartialRestore
	}
	if err != nil {
		return Manifest{}, manifestFile.WrapError(dir, err)
	}
	return m, nil
}

// Write replaces the identity file in dir, with version 2.
func (m Manifest) Write(fsys vfs.FS, dir string) error {
	return manifestFile.Write(fsys, dir, m.body())
}

// Clusters returns the IDs of the previous clusters and of the current one.
func (m Manifest) Clusters() []uint64 { return append(slices.Clone(m.PreviousIDs), m.ClusterID) }
