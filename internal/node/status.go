package node

import (
	"errors"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/errprefix"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/resume"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/raft"
)

// Status is balsa.Status, which documents the fields. It has errors where that has their texts.
type Status struct {
	ID                 NodeID
	Cluster            uint64
	Leader             NodeID
	Term               Term
	Role               string
	CommitIndex        Index
	AppliedIndex       Index
	FirstIndex         Index
	LastIndex          Index
	DurableIndex       Index
	LogBytes           int64
	LogWritten         uint64
	SnapshotBytes      int64
	Members            []Member
	MembersVersion     uint64
	VotersBefore       []NodeID
	MembersPending     string
	LeaderChanges      uint64
	Pending            int
	Sessions           int
	Peers              []PeerStatus
	Unsafe             string
	Refused            uint64
	Divergence         error
	Disk, Lag, Stopped error
	Proposals          Proposals
	Waiting            error
	Repair             error
	Corruptions        uint64
	Archive            ArchiveStatus
}

// IsCorrupt reports whether the member repairs corruption. Repair is also set while it catches up after a revert.
func (s Status) IsCorrupt() bool {
	return s.Repair != nil && !errors.Is(s.Repair, resume.ErrCatchingUp)
}

// ErrorText returns the text of one of the errors of a Status, or "" for nil.
func ErrorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

type Proposals = host.Outcomes

type PeerStatus = raft.PeerStatus

func (n *Node[C, R]) Status() Status {
	s := n.group.Status()
	log := n.runtime.Host.LogStats()
	status := Status{
		ID: s.ID, Cluster: n.cluster(), Leader: s.Leader, Term: s.Term, Role: s.Role.String(),
		CommitIndex: s.CommitIndex, AppliedIndex: s.AppliedIndex, DurableIndex: s.DurableIndex,
		FirstIndex: s.FirstIndex, LastIndex: s.LastIndex,
		LogBytes: log.Bytes, LogWritten: log.Written, SnapshotBytes: s.SnapshotBytes,
		Members:        n.withHostAddresses(membersOf(s.Configuration.WithLabels(n.config.labels()))),
		MembersVersion: membersVersion(s.Configuration.Configuration), MembersPending: n.membersPending(s),
		LeaderChanges: s.LeaderChanges, Pending: s.Pending, Sessions: s.Sessions,
		Unsafe: n.unsafe(), Refused: n.runtime.Transport.RejectedCount(), Divergence: s.Divergence,
		Proposals: s.Outcomes, Disk: s.Disk, Lag: s.Lag, Stopped: n.Err(),
		Repair: s.Repair, Corruptions: s.Corruptions, VotersBefore: votersBefore(s.Configuration.Configuration),
	}
	if status.Stopped == nil {
		status.Waiting = s.Hold
	}
	if u := n.uploader.Load(); u != nil {
		status.Archive = u.Status()
	}
	status.Peers = append(status.Peers, s.Peers...)
	return status
}

// membersPending returns Status.MembersPending.
func (n *Node[C, R]) membersPending(s host.Status) string {
	if s.ChangeWaits != "" {
		if err := n.unconnectedVoter(s.Configuration.Configuration, nil); errors.Is(err, transport.ErrRejected) {
			return s.ChangeWaits + "; " + errprefix.Trim(err)
		}
	}
	return s.ChangeWaits
}

type Connection struct {
	ID                       NodeID
	Connected                bool
	TLS                      bool
	Waiting                  int
	Lost                     uint64
	SentBytes, ReceivedBytes uint64
	SendFailures             uint64
	ReceiveFailures          uint64
	LastContact              time.Time
	Down                     bool
	Err                      error
}

func (n *Node[C, R]) Connections() []Connection {
	var all []Connection
	for _, p := range n.runtime.Transport.Stats().Peers {
		if p.Guest {
			// This server has connected, but is not in this member's configuration.
			continue
		}
		c := Connection{ID: p.ID, Connected: p.Connected, TLS: p.TLS, Lost: p.Lost}
		c.LastContact, c.Down = p.LastContact, n.runtime.IsDown(p.ID)
		if !p.Connected {
			c.Err = p.LastErr
			m, _ := n.runtime.Members.Configuration().Member(p.ID)
			if c.Err != nil && n.runtime.Directories().HasDiverged(m.ID, m.Incarnation) {
				c.Err = condition.New(condition.Diverged, errorf("%w; its state has diverged", c.Err), nil)
			}
		}
		for _, lane := range []transport.LaneStats{p.LaneStats, p.Bulk} {
			c.Waiting += lane.OutboxBytes
			c.SentBytes += lane.SentBytes
			c.ReceivedBytes += lane.ReceivedBytes
			c.SendFailures += lane.Breaks + lane.DroppedFull + lane.DroppedLarge + lane.DroppedBroken
			c.ReceiveFailures += lane.Malformed
		}
		all = append(all, c)
	}
	return all
}

// cluster returns Status.Cluster.
func (n *Node[C, R]) cluster() uint64 {
	if n.owner != nil {
		return uint64(n.number)
	}
	return n.runtime.Host.Identity().ClusterID
}

// withHostAddresses fills in each member's address, name and data from its host.
func (n *Node[C, R]) withHostAddresses(members []Member) []Member {
	if n.owner != nil {
		hosts := n.runtime.Members.Configuration().WithLabels(n.config.labels())
		for i := range members {
			hostMember, _ := hosts.Member(members[i].ID)
			members[i].Address, members[i].Name, members[i].Data = hostMember.Address, hostMember.Name, hostMember.Data
		}
	}
	return members
}
