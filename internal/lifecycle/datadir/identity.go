package datadir

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// Identity names the owner of a data directory. The fields are those of host.Identity, which documents them.
type Identity struct {
	ClusterID   uint64
	Member      raft.NodeID
	Incarnation uint64
}

// IdentityName is the name of the identity file.
const IdentityName = "identity"

// identityFile is version 1 of the identity file: cluster ID u64, member u64, incarnation u64.
var identityFile = File{
	Name: IdentityName, Noun: "an identity", Magic: "BALSAID1", BodyBytes: identityBytes,
}

const identityBytes = 3 * 8

// body returns the fields that both versions of the file start with.
func (id Identity) body() []byte {
	b := binary.LittleEndian.AppendUint64(nil, id.ClusterID)
	b = binary.LittleEndian.AppendUint64(b, uint64(id.Member))
	return binary.LittleEndian.AppendUint64(b, id.Incarnation)
}

func identityOf(body []byte) Identity {
	return Identity{
		ClusterID:   binary.LittleEndian.Uint64(body),
		Member:      raft.NodeID(binary.LittleEndian.Uint64(body[8:])),
		Incarnation: binary.LittleEndian.Uint64(body[16:]),
	}
}

func decodeIdentity(content []byte) (Identity, error) {
	body, err := identityFile.decode(content)
	if err != nil {
		return Identity{}, err
	}
	return identityOf(body), nil
}

// Open reads the manifest in dir, and checks that it has the cluster and the member of want. It also accepts a previous
// cluster's ID, because the member's configuration still has that. A directory without an identity gets want.
func Open(fsys vfs.FS, dir string, want Identity) (Manifest, error) {
	m, err := ReadManifest(fsys, dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return Manifest{Identity: want}, identityFile.Write(fsys, dir, want.body())
	case err != nil:
		return m, err
	case m.ClusterID != want.ClusterID && !slices.Contains(m.PreviousIDs, want.ClusterID):
		return m, fmt.Errorf("balsa: %s belongs to cluster %x, not to %x: set the members and the cluster ID "+
			"or token that it was created with, or use another data directory. The initial members never change: "+
			`to add one, call Node.AddMember or run "balsa members add", and start the new one with Config.Join`,
			dir, m.ClusterID, want.ClusterID)
	case m.Member != want.Member:
		return m, fmt.Errorf("balsa: %s belongs to member %x, not to %x: every member needs its own data directory",
			dir, m.Member, want.Member)
	}
	return m, nil
}
