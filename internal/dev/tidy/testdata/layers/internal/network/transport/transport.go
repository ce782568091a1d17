package transport

import (
	_ "github.com/balsa-raft/balsa/internal/protocol/wire"
	_ "github.com/balsa-raft/balsa/internal/storage/wal" // want "may not import"
)
