// Package raftreport fills the part of a diagnosis.Report that is the same for a server and an application.
package raftreport

import (
	"errors"
	"runtime"
	"slices"

	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node"
)

// Of returns the Raft part of a report, with the full texts of its errors.
func Of(s node.Status, connections []node.Connection) *diagnosis.Report {
	r := &diagnosis.Report{
		ID: diagnosis.ID(s.ID), Cluster: diagnosis.ID(s.Cluster), Time: diagnosis.Now(),
		Platform: runtime.Version() + " " + runtime.GOOS + "/" + runtime.GOARCH,
		Leader:   diagnosis.ID(s.Leader), Term: uint64(s.Term), First: uint64(s.FirstIndex),
		Durable: uint64(s.DurableIndex), Commit: uint64(s.CommitIndex), Applied: uint64(s.AppliedIndex),
		Pending: s.MembersPending, Stopped: node.ErrorText(s.Stopped), Repair: node.ErrorText(s.Repair),
		Divergence: node.ErrorText(s.Divergence), DiskTrouble: node.ErrorText(s.Disk), Unsafe: s.Unsafe,
	}
	for _, m := range s.Members {
		r.Members = append(r.Members, Member(m))
	}
	for _, c := range connections {
		getsSnapshot := func(p node.PeerStatus) bool { return p.ID == c.ID && p.Snapshot }
		p := diagnosis.Peer{
			ID: diagnosis.ID(c.ID), Down: c.Down, LastContact: c.LastContact,
			Snapshot: slices.ContainsFunc(s.Peers, getsSnapshot),
		}
		if c.Err != nil {
			p.Condition, p.Error = diagnosis.KindOf(c.Err), c.Err.Error()
			p.Rejected = errors.Is(c.Err, transport.ErrRejected)
		}
		r.Peers = append(r.Peers, p)
	}
	return r
}

// Member returns the Raft part of an entry of the membership.
func Member(m node.Member) diagnosis.Member {
	return diagnosis.Member{
		ID: diagnosis.ID(m.ID), Learner: m.Learner, Promoting: m.Promoting, Incarnation: diagnosis.ID(m.Incarnation),
	}
}
