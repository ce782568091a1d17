package server

import (
	"cmp"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/archive"
)

// archive returns Config.Archive with the server's defaults.
func (c Config) archive() *balsa.Archive {
	if c.Archive == nil {
		return nil
	}
	a := *c.Archive
	a.FullInterval = c.backupInterval()
	setDefault(&a.LogBytesMax, c.disk.Tightest(0).ArchiveLogBytes())
	return &a
}

func (c Config) backupInterval() time.Duration {
	if c.Archive == nil {
		return 0
	}
	return cmp.Or(c.Archive.FullInterval, 6*time.Hour)
}

func (c Config) backupSettings() archive.Settings {
	if c.Archive == nil {
		return archive.Settings{}
	}
	return archive.SettingsOf(c.Archive.Store)
}

// ConcurrentSnapshots tells the node that several snapshots may be open at once. Otherwise a slow upload would block
// log compaction.
func (memoryStore) ConcurrentSnapshots() {}

// ConcurrentSnapshots is the same marker as memoryStore's.
func (diagnosedStore) ConcurrentSnapshots() {}
