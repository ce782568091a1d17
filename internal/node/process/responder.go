package process

import (
	"github.com/balsa-raft/balsa/internal/host/discovery"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/node/handshake"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// responder implements peerquery.Responder.
type responder struct{ *Process }

func (p responder) Describe() lineage.Description {
	// First: a hold that ends because a log has arrived must not look like a confirmation without a log.
	isHeld := p.bootstrap.doubts.Load() || p.Host.Replacing()
	d := handshake.StateOf(p.Host, p.Members).Description()
	if isHeld {
		d.Phase = lineage.PhaseHeld
	}
	d.Process, d.MemberList = p.nonce, p.listHash
	d.Migration, d.IsMigrated = p.migration, p.isMigrated
	d.RequiresKeys = p.keys != nil && p.keys.IsRequired()
	d.RandomSessionIDs = p.AllowsRandomSessionIDs()
	return d
}

func (p responder) FindAddress(address string) (l peerquery.Lookup) {
	l.Member, l.Incarnation, l.Version = p.Host.Find(address)
	return l
}

func (p responder) FindConnected(address string) peerquery.Lookup {
	c := p.Members.Configuration()
	for id, at := range p.Transport.ConnectedAt() {
		if m, _ := c.Member(id); at == address {
			return peerquery.Lookup{Member: m.ID, Incarnation: m.Incarnation, Version: c.Index}
		}
	}
	return peerquery.Lookup{Version: c.Index}
}

func (p responder) FindKey(key peerkey.Key) peerquery.Pin {
	if p.keys == nil {
		return peerquery.Pin{}
	}
	return p.keys.Lookup(key)
}

func (p responder) CommandVersion(group raft.GroupID) (version uint32, isStarted bool) {
	stored, _ := p.supportedVersions.Load(group)
	version, isStarted = stored.(uint32)
	return version, isStarted
}

func (p responder) HasEntries(group raft.GroupID) bool {
	entries, _, _, err := p.Host.Inspect(group)
	return entries || err != nil
}

func (p responder) Replace(q peerquery.Replace) peerquery.Replacement {
	s, id := p.Members.Status(), p.Host.Identity()
	m, listed := s.Configuration.Member(q.Member)
	self, _ := s.Configuration.Member(id.Member)
	switch {
	case !listed || q.Cluster != id.ClusterID || self.Incarnation != id.Incarnation: // else it admits any incarnation
		return peerquery.Replacement{State: peerquery.NotListed}
	case m.Incarnation != q.Incarnation && (m.ID == id.Member || p.Transport.ConnectedAt()[m.ID] != ""):
		return peerquery.Replacement{State: peerquery.Connected, Incarnation: m.Incarnation}
	case s.Leader == 0:
		return peerquery.Replacement{State: peerquery.NoLeader, Incarnation: m.Incarnation}
	case s.Role == raft.Leader && q.Incarnation != 0:
		r := p.Members.Replace(m.ID, q.Incarnation)
		<-r.Done()
		if r.Err() == nil {
			return peerquery.Replacement{State: peerquery.Committed, Incarnation: q.Incarnation}
		}
	}
	return peerquery.Replacement{State: peerquery.Pending, Incarnation: m.Incarnation}
}

func (p responder) NextGroup(member raft.NodeID, after raft.GroupID) peerquery.Group {
	return peerquery.Group(discovery.Next(p.Host.Groups(), HostsGroup, member, after))
}

func (p responder) Archived(group raft.GroupID, q peerquery.ArchivedQuery) peerquery.Archived {
	return p.config.Archived(group, q)
}

func (p responder) KnowsBackup(group raft.GroupID, q peerquery.BackupQuery) bool {
	return p.config.KnowsBackup(group, q)
}
