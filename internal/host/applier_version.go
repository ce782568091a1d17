package host

import "github.com/balsa-raft/balsa/raft"

// startVersions returns the newest command version or feature level that the state machine supports.
func (g *applierGroup) startVersions() (known uint32) {
	known = g.supportedVersion()
	if levels := g.features.FeatureLevels; levels != nil {
		if level, _ := levels(); level > 0 {
			g.hasLevels, known = true, level
		}
	}
	g.noteFeatureLevel()
	return known
}

// noteFeatureLevel publishes the level in use. The shard must not call the state machine, which may block.
func (g *applierGroup) noteFeatureLevel() {
	if g.hasLevels {
		_, inUse := g.features.FeatureLevels()
		g.shared.featureLevel.Store(inUse)
	}
}

// adoptVersion publishes the session table's command version. It fails if the state machine does not support it.
func (g *applierGroup) adoptVersion(i raft.Index) error {
	if err := g.checkVersion(g.sessions.Version(), i); err != nil {
		return err
	}
	g.shared.commandVersion.Store(g.sessions.Version())
	return nil
}
