package loader_test

import (
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
)

func init() { loader.Load, loader.Check = starter.Load, starter.Check }
