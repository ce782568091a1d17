package host

import (
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// The core gets reports about state machines, so that it promotes no learner that is too old, and transfers leadership
// to no member without state: see raft.MachineReport.

// reportMachine reports changes to the core.
func (g *shardGroup) reportMachine() {
	now := g.report
	now.VersionInUse = max(g.shared.CommandVersion(), g.shared.featureLevel.Load())
	cannotCommit := g.fetch.stalled > 2*g.raft.ElectionTicks() // see tickAhead
	now.LacksState = cannotCommit || g.shared.recovery.stateLost.Load()
	if now != g.report {
		g.report = now
		g.raft.ReportMachine(now)
	}
}

// requestState periodically requests a snapshot while the state is lost.
func (g *shardGroup) requestState() {
	r := &g.shared.recovery
	if !r.stateLost.Load() || r.received.Load() {
		return
	}
	g.stateTicks++
	if g.stateTicks < g.raft.ElectionTicks() {
		return
	}
	g.stateTicks = 0
	holder := g.raft.Leader()
	if holder == g.host.config.ID {
		holder = g.raft.StateHolder(r.minIndex)
	}
	if holder != 0 {
		// An unsolicited reply, with the lowest index that is wanted.
		g.host.sendUnlessFailed(holder, wire.Packet{Group: g.id, Message: raft.InstallSnapshotReply{
			Term: g.raft.Term(), Offset: uint64(r.minIndex),
		}})
	}
}
