package access

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

// TokenKeysOwner tells a member from a copy of it, which has another cluster ID or runs at another address. The
// body of datadir.TokenKeysFile is the owner's hash, and then the keys.
type TokenKeysOwner struct {
	Cluster     uint64
	PeerAddress string
}

func (o TokenKeysOwner) hash() []byte {
	sum := sha256.Sum256(append(binary.LittleEndian.AppendUint64(nil, o.Cluster), o.PeerAddress...))
	return sum[:]
}

// Write durably replaces the encoded keys in dir.
func (o TokenKeysOwner) Write(fsys vfs.FS, dir string, keys []byte) error {
	return datadir.TokenKeysFile.Write(fsys, dir, append(o.hash(), keys...))
}

// Read returns the encoded keys in dir, or nil if another owner has written them.
func (o TokenKeysOwner) Read(fsys vfs.FS, dir string) ([]byte, error) {
	body, err := datadir.TokenKeysFile.Read(fsys, dir)
	keys, isOwn := bytes.CutPrefix(body, o.hash())
	if !isOwn {
		return nil, err
	}
	return keys, nil
}
