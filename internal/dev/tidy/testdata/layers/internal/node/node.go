package node

import (
	_ "github.com/balsa-raft/balsa" // want "may not import"
	_ "github.com/balsa-raft/balsa/internal/host"
	_ "github.com/balsa-raft/balsa/internal/host/hosterr"
	_ "github.com/balsa-raft/balsa/internal/host/queue"      // want "may not import"
	_ "github.com/balsa-raft/balsa/internal/server/instance" // want "may not import"
)
