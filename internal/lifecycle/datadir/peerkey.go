package datadir

import (
	"errors"
	"io/fs"

	"github.com/balsa-raft/balsa/vfs"
)

// PeerKey is the private key with which a server proves to its peers who it is (ADR 47).
type PeerKey = [32]byte

var peerKeyFile = File{
	Name: peerKeyName, Noun: "a peer key", Magic: "BALSAPK1", BodyBytes: len(PeerKey{}),
}

// ReadPeerKey returns the key in dir. It finds none if both copies are missing or corrupt.
func ReadPeerKey(fsys vfs.FS, dir string) (_ PeerKey, isFound bool, _ error) {
	body, err := peerKeyFile.Read(fsys, dir)
	switch {
	case err == nil:
		return PeerKey(body), true, nil
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, ErrChecksum), errors.Is(err, errFormat):
		return PeerKey{}, false, nil
	}
	return PeerKey{}, false, err
}

// WritePeerKey durably stores the key in dir.
func WritePeerKey(fsys vfs.FS, dir string, key PeerKey) error {
	return peerKeyFile.Write(fsys, dir, key[:])
}
