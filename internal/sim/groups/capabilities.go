package groups

import "github.com/balsa-raft/balsa/internal/host"

var (
	_ host.Versioned  = (*machine)(nil)
	_ host.Durable    = durableMachine{}
	_ host.SoleKeeper = soleMachine{}
	_ host.RestorerAt = soleMachineAt{}
)
