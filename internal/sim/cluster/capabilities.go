package cluster

import (
	"github.com/balsa-raft/balsa/internal/capability"
)

// The host finds these by type assertions, so a changed signature would silently remove a feature from the simulation.
var (
	_ capability.Archived     = (*Register)(nil)
	_ capability.Archived     = durableRegister{}
	_ capability.Archived     = soleRegister{}
	_ capability.Checkpointer = soleRegister{}
)
