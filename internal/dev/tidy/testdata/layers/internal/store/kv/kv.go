package kv

import (
	_ "github.com/balsa-raft/balsa"
	_ "github.com/balsa-raft/balsa/internal/store/disk" // want "may not import"
	_ "github.com/balsa-raft/balsa/raft"                // want "may not import"
	_ "github.com/cockroachdb/pebble/v2"                // want "may not import"
	_ "github.com/tidwall/btree"
	_ "github.com/tidwall/btreeish"  // want "may not import"
	_ "google.golang.org/grpc/codes" // want "may not import"
)
