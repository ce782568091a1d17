package host

import (
	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/raft"
)

// startVersions returns the newest command version or feature level that the state machine supports.
func (g *applierGroup) startVersions() (known uint32) {
	known = supportedVersion(g.machine)
	if l, ok := g.machine.(capability.Leveled); ok {
		if level, _ := l.FeatureLevels(); level > 0 {
			g.leveled, known = l, level
		}
	}
	g.noteFeatureLevel()
	return known
}

// noteFeatureLevel publishes the level in use. The shard must not call the state machine, which may block.
func (g *applierGroup) noteFeatureLevel() {
	if g.leveled != nil {
		_, inUse := g.leveled.FeatureLevels()
		g.shared.featureLevel.Store(inUse)
	}
}

// adoptVersion publishes the session table's command version. It fails if the state machine does not support it.
func (g *applierGroup) adoptVersion(i raft.Index) error {
	if err := checkVersion(g.machine, g.sessions.Version(), i); err != nil {
		return err
	}
	g.shared.commandVersion.Store(g.sessions.Version())
	return nil
}
