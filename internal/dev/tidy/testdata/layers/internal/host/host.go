package host

import (
	_ "github.com/balsa-raft/balsa/internal/host/queue"
	_ "github.com/balsa-raft/balsa/internal/network/transport" // want "may not import"
	_ "github.com/balsa-raft/balsa/internal/node"              // want "may not import"
)
