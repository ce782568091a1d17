package server

import (
	"cmp"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/auth"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/kv"
)

// archive returns Config.Archive with the server's defaults.
func (c Config) archive() *balsa.Archive {
	if c.Archive == nil {
		return nil
	}
	a := *c.Archive
	a.FullInterval, a.Retention = c.backupInterval(), c.backupRetention()
	setDefault(&a.LogInterval, 2*time.Second)
	setDefault(&a.LogBytesMax, c.disk.Tightest(0).ArchiveLogBytes())
	return &a
}

func (c Config) backupInterval() time.Duration {
	if c.Archive == nil {
		return 0
	}
	return cmp.Or(c.Archive.FullInterval, 6*time.Hour)
}

func (c Config) backupRetention() time.Duration {
	if c.Archive == nil {
		return 0
	}
	return cmp.Or(c.Archive.Retention, 7*24*time.Hour)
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

var _, _ capability.WriteClassifier = memoryStore{}, diagnosedStore{}

func (memoryStore) IsClientWrite(command []byte, sameRevision bool) bool {
	return isClientWrite(command, sameRevision)
}

func (diagnosedStore) IsClientWrite(command []byte, sameRevision bool) bool {
	return isClientWrite(command, sameRevision)
}

// isClientWrite defines what a recovery can lose: a change of keys, leases, users, roles or authentication. A kind of
// command that is not listed here counts as one.
func isClientWrite(command []byte, sameRevision bool) bool {
	var c kv.Command
	if err := c.UnmarshalBinary(command); err != nil {
		return true
	}
	isExpiry := c.LeaseRevoke != nil && c.LeaseRevoke.Keeper != 0
	switch {
	case c.Publish != nil, c.PeerURLs != nil, c.Forget != nil, c.KeepLeases != nil, c.Alarm != nil, c.Compact != nil:
		return false
	case c.Put != nil, c.DeleteRange != nil, c.Txn != nil, isExpiry:
		return !sameRevision
	case c.Auth != nil:
		return c.Auth.Op != auth.SetTokenKey
	}
	return true
}
