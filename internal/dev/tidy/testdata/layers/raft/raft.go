package raft

import (
	_ "fmt"
	_ "github.com/balsa-raft/balsa/internal/base/must"
	_ "github.com/balsa-raft/balsa/internal/base/shell"    // want "may not import"
	_ "github.com/balsa-raft/balsa/internal/protocol/wire" // want "may not import"
)
