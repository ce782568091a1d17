package wal

import (
	_ "C"                                                     // want "may not import"
	_ "github.com/balsa-raft/balsa"                           // want "may not import"
	_ "github.com/balsa-raft/balsa/internal/network/endpoint" // want "may not import"
	_ "github.com/balsa-raft/balsa/internal/storage/fspath"
	_ "github.com/balsa-raft/balsa/raft"
	_ "github.com/balsa-raft/balsa/unlisted" // want "may not import"
	_ "github.com/balsa-raft/balsa/vfs/memfs"
	_ "golang.org/x/sys/unix" // want "may not import"
	_ "pgregory.net/rapid"    // want "may not import"
	_ "testing"               // want "may not import"
)
