// Package backups gives a member the cluster's backup policy, reports the state of the archive, and takes a full backup
// on request.
package backups

import (
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
)

// Manager is the server's side of the node's continuous backup. It is safe for concurrent use.
type Manager struct {
	*part.Base
	Reads  *reads.Barrier
	Policy *Policy // nil for a server that has no archive, and cannot inherit one

	peers  peerPolicies
	ranges archiveRanges

	watchdog watchdog // owned by Observe
	overdue  atomic.Bool
}

// New returns a Manager.
func New(b *part.Base, reads *reads.Barrier, policy *Policy) *Manager {
	s := &Manager{Base: b, Reads: reads, Policy: policy}
	s.peers.wake = make(chan struct{}, 1)
	s.peers.heard, s.peers.delivered = map[balsa.NodeID]announcement{}, map[balsa.NodeID]delivery{}
	s.watchdog.logInterval = b.BackupLogInterval()
	return s
}

// Interval returns the time between two full backups.
func (s *Manager) Interval() time.Duration {
	interval, _ := s.Policy.current().Schedule()
	return interval
}

// Inherited returns the names of the settings that the member has from the cluster, and not from its flags.
func (s *Manager) Inherited() (names []string) {
	p := s.Policy.current()
	for name, isInherited := range map[string]bool{
		"backup-url": p.URL.IsInherited(), "backup-recipients": p.Recipients.IsInherited(),
		"backup-interval": p.Interval.IsInherited(), "backup-retention": p.Retention.IsInherited(),
	} {
		if isInherited {
			names = append(names, name)
		}
	}
	return names
}

// settings describes the archive that the member uses now.
func (s *Manager) settings() archive.Settings {
	if a := s.Policy.Archive(); a != nil {
		return a.Settings
	}
	return archive.Settings{}
}
