package operator

import (
	"bytes"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// backups holds the latest backup of a run.
type backups struct {
	Bytes []byte // nil if there is none
	Index raft.Index
	Of    raft.NodeID // the member that wrote it
}

var Backups = cluster.NewNote[backups]()

// snapshotRequest is a snapshot that the operator has requested from a process.
type snapshotRequest struct {
	*host.SnapshotRequest
	backup   bool
	minIndex raft.Index // the commit index at the time of the request
}

// TakeBackups, in some runs, schedules backups and log compactions on random members during the fault phase.
func TakeBackups(w *cluster.World) {
	w.With(w.Stream(plan.OfBackups, 0, 0), func() {
		if w.Chance(250) {
			scheduleSnapshot(w)
		}
	})
}

func scheduleSnapshot(w *cluster.World) {
	w.After(loop.Between(w.Rand, 0, 5*time.Second), func() {
		if !w.Chaos {
			return
		}
		if m := w.Members[w.Rand.IntN(len(w.Members))]; m.Up && m.Group.Err() == nil {
			requestSnapshot(m, w.Chance(700))
		}
		scheduleSnapshot(w)
	})
}

// requestSnapshot asks a member for a backup, or to compact its log.
func requestSnapshot(m *cluster.Member, backup bool) {
	t := &snapshotRequest{backup: backup, minIndex: check.CheckerOf(m.W).CommittedTo()}
	if !backup {
		t.SnapshotRequest = m.Group.Compact()
	} else {
		var err error
		if t.SnapshotRequest, err = m.Group.Copy(t.minIndex); err != nil {
			return // too many backups are in progress
		}
	}
	m.Logf("is asked for a snapshot of entry %d or later (backup: %v)", t.minIndex, backup)
	Requests.Of(m).Takings = append(Requests.Of(m).Takings, t)
	m.Wake()
}

// FollowTakings polls a member's snapshot requests, and handles those that have completed.
func FollowTakings(m *cluster.Member) {
	r := Requests.Of(m)
	if len(r.Takings) == 0 {
		return
	}
	waiting := r.Takings[:0:0]
	for _, t := range r.Takings {
		if !cluster.IsClosed(t.Done()) {
			waiting = append(waiting, t)
			continue
		}
		m.W.Apart(func() { m.Guard(func() { t.finish(m) }) })
		if !m.Up { // it crashed while it released the copy, which dropped its requests
			return
		}
	}
	r.Takings = waiting
}

// finish checks the result of a completed request, and stores the backup.
func (t *snapshotRequest) finish(m *cluster.Member) {
	defer t.Close()
	switch err := t.Err(); {
	case err != nil:
		m.Logf("fails to take a snapshot: %v", err)
		return
	case !t.backup:
		m.Logf("has compacted its log up to entry %d", t.Index())
		if newest := check.CheckerOf(m.W).SnapshotOf(m); newest.Index < t.Index() && !m.Disk.Rotten {
			m.W.Fail("Snapshot Durable", "n%d reports a durable snapshot at %d, but its newest one is at %d",
				m.ID, t.Index(), newest.Index)
		}
		return
	case t.Index() < t.minIndex:
		m.W.Fail("Backup", "n%d returns a backup of entry %d, but entry %d was committed before the request",
			m.ID, t.Index(), t.minIndex)
		return
	}
	b, err := t.Backup("register", time.Unix(0, 0))
	var out bytes.Buffer
	if err == nil {
		err = b.Write(&out, t)
	}
	if err != nil {
		m.Logf("fails to write a backup: %v", err)
		return
	}
	check.CheckerOf(m.W).CheckBackup(m, out.Bytes())
	m.W.Report.Backups++
	m.Logf("writes a backup of entry %d", b.Index)
	*Backups.Of(m.W) = backups{Bytes: out.Bytes(), Index: b.Index, Of: m.ID}
}
