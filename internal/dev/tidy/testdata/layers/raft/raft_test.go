package raft

import (
	_ "github.com/balsa-raft/balsa/internal/dev/testkit/script"
	_ "github.com/balsa-raft/balsa/internal/host"
	_ "github.com/balsa-raft/balsa/internal/host/queue" // want "may not import"
	_ "github.com/balsa-raft/balsa/internal/store/kv"   // want "may not import"
	_ "github.com/balsa-raft/balsa/raft"
	_ "github.com/tidwall/btree" // want "may not import"
	_ "pgregory.net/rapid"
	_ "testing"
)
