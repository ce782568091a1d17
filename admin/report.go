package admin

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/buildinfo"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/diagnosis/diskprobe"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/node/raftreport"
)

var version = buildinfo.Version(buildinfo.DevVersion)

// report describes this member of a group. It needs no leader, and does not wait long for the disk.
func (m *member) report(ctx context.Context, id balsa.GroupID, g node.Group) *diagnosis.Report {
	s := g.Status()
	r := raftreport.Of(s, g.Connections())
	r.Version, r.Started, r.LogBytes = version, m.started, s.LogBytes
	for i, listed := range s.Members {
		entry := &r.Members[i]
		entry.Name, entry.PeerURLs = listed.Name, []string{listed.Address}
		entry.Unstarted = listed.Learner && listed.Incarnation == 0
		if listed.ID == s.ID && !listed.Learner { // a learner cannot tell an election from a transfer
			r.Elections = m.recentElections()
		}
	}
	describeProblems(r, s, g.Err())
	if m.access.IsHost() && id == 0 {
		r.Groups = m.groups()
	}
	if m.access.Dir != "" {
		r.Dir, r.Volatile = m.access.Dir, m.volatile
		r.Disk = m.disk.Get(func() diagnosis.Disk { return measureDisks(r.Dir, s.SnapshotBytes) })
	}
	if m.access.Dir != "" && r.Stopped == "" { // a member that is closed does not own its directory
		r.Fsync = m.fsync.Latency(ctx)
	}
	return r
}

// describeProblems replaces each text that may have an error of the state machine or of the archive's store. Those can
// quote the application's data, or credentials.
func describeProblems(r *diagnosis.Report, s node.Status, stopped error) {
	withheld := func(err error, public string) string {
		if err == nil {
			return ""
		}
		return public
	}
	r.Repair = withheld(s.Repair, "its log names the corrupt file")
	r.Divergence = withheld(s.Divergence, "their digests differ: its log has the entry")
	r.Behind = withheld(s.Lag, "it applies commands late, or waits for a snapshot")
	r.Pending = publicText(r.Pending)
	for i := range r.Peers {
		r.Peers[i].Error = publicText(r.Peers[i].Error)
	}
	if s.Archive.Error != "" {
		r.Errors = append(r.Errors, "its continuous backup is failing")
	}
	switch {
	case stopped != nil: // it keeps its last view of the leader
		r.Stopped, r.Leader = stopReason(stopped), 0
	case s.Waiting != nil:
		r.Condition, r.Waiting = condition.Bootstrapping, s.Waiting.Error()
	case len(s.Members) == 0 && s.Leader == 0:
		r.Condition = condition.Joining
	}
}

// measureDisks returns the file system with the least space to spare, or zero if the system reports none.
func measureDisks(dir string, snapshotBytes int64) (tightest diagnosis.Disk) {
	var scarcest diagnosis.Inodes
	for _, name := range []string{"", datadir.WALDir, datadir.SnapshotsDir} { // each may be a mount
		at := filepath.Join(dir, name)
		space, err := diskprobe.Measure(at)
		if err != nil {
			continue
		}
		d := diagnosis.Disk{Dir: at, Total: space.Total, Free: space.Free, Needed: space.Reserve()}
		if name != datadir.WALDir {
			d.Needed += snapshotBytes
		}
		d.Surplus = d.Free - d.Needed
		isSameDisk := d.Total == tightest.Total && d.Needed <= tightest.Needed // probably: keep the shorter path
		if tightest.Total == 0 || d.Surplus < tightest.Surplus && !isSameDisk {
			tightest = d
		}
		inodes := diagnosis.Inodes{Dir: at, Total: space.TotalInodes, Free: space.FreeInodes}
		if inodes.AreScarcerThan(scarcest) {
			scarcest = inodes
		}
	}
	tightest.Inodes = scarcest
	return tightest
}

// groups sums up the groups of a Host.
func (m *member) groups() *diagnosis.Groups {
	all := &diagnosis.Groups{}
	for _, id := range m.access.Groups() {
		g := m.access.Node(id)
		if g == nil {
			all.Add(uint64(id), diagnosis.GroupNotStarted)
			continue
		}
		switch s, err := g.Status(), g.Err(); {
		case errors.Is(err, balsa.ErrRemoved): // the group has moved to another host
		case err != nil:
			all.Add(uint64(id), diagnosis.GroupStopped)
		case s.Waiting != nil:
			all.Add(uint64(id), diagnosis.GroupWaiting)
		case s.Leader == 0:
			all.Add(uint64(id), diagnosis.GroupLeaderless)
		case s.Repair != nil || s.Divergence != nil:
			all.Add(uint64(id), diagnosis.GroupCorrupt)
		case s.Lag != nil:
			all.Add(uint64(id), diagnosis.GroupLagging)
		case s.Archive.Error != "":
			all.Add(uint64(id), diagnosis.GroupBackupFailing)
		default:
			all.Add(uint64(id), diagnosis.GroupServing)
		}
	}
	return all
}
