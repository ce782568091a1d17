package host

import "github.com/balsa-raft/balsa/raft"

// The core gets reports about state machines, so that it promotes no learner that is too old, and transfers leadership
// to no member without state: see raft.MachineReport.

// leveled is a Machine that records the command version in its own state, and not in the session table. The server's
// store does, as its feature level.
type leveled interface {
	// FeatureLevels returns the highest level that the state machine supports, and the highest that it has applied.
	// Both are zero if it has no levels.
	FeatureLevels() (known, inUse uint32)
}

// versionAsker is a Machine that can ask a member of 0.1.0 or 0.2.0, which does not report it, for its command version.
type versionAsker interface {
	// AskVersion does not block. It calls respond at most once, with zero if the member did not respond.
	AskVersion(member raft.NodeID, respond func(version uint32))
}

// startReports makes the first report. Called by Join, once the state machine is restored.
func (g *Group) startReports() {
	known := knownVersion(g.machine)
	if l, ok := g.machine.(leveled); ok {
		if level, _ := l.FeatureLevels(); level > 0 {
			g.leveled, known = l, level
		}
	}
	g.report = raft.MachineReport{ID: g.host.config.ID, CommandVersion: known}
	g.noteFeatureLevel()
	g.reportMachine()
}

// noteFeatureLevel is called by the applier. The shard must not call the state machine, which may block.
func (g *Group) noteFeatureLevel() {
	if g.leveled != nil {
		_, inUse := g.leveled.FeatureLevels()
		g.featureLevel.Store(inUse)
	}
}

// reportMachine reports changes to the core. Called by the shard, as is askVersion.
func (g *Group) reportMachine() {
	now := g.report
	now.VersionInUse, now.LacksState = max(g.CommandVersion(), g.featureLevel.Load()), g.refill.lacks.Load()
	if now != g.report {
		g.report = now
		g.raft.ReportMachine(now)
	}
}

func (g *Group) askVersion(peer raft.NodeID) {
	respond := func(version uint32) {
		g.host.shard.inbox.Put(input{kind: inputVersion, group: g, from: peer, version: version}, 0, 0)
	}
	if asker, ok := g.machine.(versionAsker); ok {
		asker.AskVersion(peer, respond)
		return
	}
	respond(g.report.VersionInUse) // there is no way to ask: rely on its probation, or it stays a learner
}
