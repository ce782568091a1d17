package fault

import (
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/plan"
)

// injectors maps each fault that targets a member to the function that injects it.
var injectors = map[plan.Faults]func(w *cluster.World, m *cluster.Member){
	// Processes: process.go.
	plan.FaultPower:       injectPowerLoss,
	plan.FaultKill:        injectKill,
	plan.FaultBlackout:    injectBlackout,
	plan.FaultPause:       injectPause,
	plan.FaultSlowMachine: injectSlowMachine,

	// Clocks: clocks.go.
	plan.FaultClock: injectClockDrift,
	plan.FaultJump:  injectClockJump,

	// Links: links.go and shapes.go.
	plan.FaultPartition: injectPartition,
	plan.FaultCut:       injectCut,
	plan.FaultRumour:    injectUnreachable,
	plan.FaultDuplicate: func(w *cluster.World, m *cluster.Member) { w.Network.Echo(m.ID) },
	plan.FaultFlap:      injectFlap,
	plan.FaultSwizzle:   injectSwizzle,
	plan.FaultSlowLink:  injectSlowLink,
	plan.FaultBridge:    injectBridge,
	plan.FaultRing:      injectRing,

	// Disks: disks.go, stall.go and bitrot.go.
	plan.FaultSlowDisk:  injectSlowDisk,
	plan.FaultDiskError: injectDiskError,
	plan.FaultReadError: injectReadError,
	plan.FaultFull:      injectFullDisk,
	plan.FaultStall:     injectStall,
	plan.FaultRot:       injectCorruption,

	// Operator actions and leadership: operator.go and staleleader.go.
	plan.FaultMembers:  injectMembershipChange,
	plan.FaultWipe:     injectWipe,
	plan.FaultRecycle:  injectRecycle,
	plan.FaultTransfer: injectTransfer,
	plan.FaultUsurp:    injectStaleLeader,
}
