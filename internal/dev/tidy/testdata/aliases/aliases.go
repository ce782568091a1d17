package balsa

import "github.com/balsa-raft/balsa/raft"

// Definition:
//
//	type ID uint64
type ID = raft.ID // want "func (ID) Hex() string"

// Definition:
//
//	type Digest struct {
//		Sum uint64 // the hash
//	}
type Digest = raft.Digest
