package operator

import (
	"bytes"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
)

// backups is the last backup that the operator of a run has.
type backups struct {
	Bytes []byte // nil: there is none
	Index raft.Index
	Of    raft.NodeID // the member that wrote it
}

var Backups = cluster.NewNote[backups]()

// taking is a snapshot that the operator has asked a process for.
type taking struct {
	*host.Taking
	backup bool
	least  raft.Index // committed when it was asked for
}

// TakeBackups has the operator of some runs take backups of members, and have logs compacted, while anything may go
// wrong.
func TakeBackups(w *cluster.World) {
	w.With(w.Stream(plan.OfBackups, 0, 0), func() {
		if w.Chance(250) {
			takeNext(w)
		}
	})
}

func takeNext(w *cluster.World) {
	w.After(loop.Between(w.Rand, 0, 5*time.Second), func() {
		if !w.Chaos {
			return
		}
		if m := w.Members[w.Rand.IntN(len(w.Members))]; m.Up && m.Group.Err() == nil {
			take(m, w.Chance(700))
		}
		takeNext(w)
	})
}

// take asks a member for a backup, or to compact its log.
func take(m *cluster.Member, backup bool) {
	t := &taking{backup: backup, least: check.CheckerOf(m.W).CommittedTo()}
	if !backup {
		t.Taking = m.Group.Compact()
	} else {
		var err error
		if t.Taking, err = m.Group.Copy(t.least); err != nil {
			return // it has enough of them
		}
	}
	m.Tell("is asked for a snapshot, of entry %d at least; for a backup: %v", t.least, backup)
	Requests.Of(m).Takings = append(Requests.Of(m).Takings, t)
	m.Wake()
}

// FollowTakings looks for snapshots that are there.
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
		m.W.Apart(func() { m.Guard(func() { t.ended(m) }) })
		if !m.Up { // it has died while it gave the copy back, and nobody waits for it any more
			return
		}
	}
	r.Takings = waiting
}

// ended records how a call has ended.
func (t *taking) ended(m *cluster.Member) {
	defer t.Close()
	switch err := t.Err(); {
	case err != nil:
		m.Tell("takes no snapshot: %v", err)
		return
	case !t.backup:
		m.Tell("has compacted its log up to entry %d", t.Index())
		if newest := check.CheckerOf(m.W).SnapshotOf(m); newest.Index < t.Index() && !m.Disk.Rotten {
			m.W.Fail("Snapshot Durable", "n%d says to have made a snapshot at %d durable, and its newest one is at %d",
				m.ID, t.Index(), newest.Index)
		}
		return
	case t.Index() < t.least:
		m.W.Fail("Backup", "n%d gives a backup of entry %d, and entry %d was committed when it was asked for it",
			m.ID, t.Index(), t.least)
		return
	}
	b, err := t.Backup("register", time.Unix(0, 0))
	var out bytes.Buffer
	if err == nil {
		err = b.Write(&out, t)
	}
	if err != nil {
		m.Tell("gives no backup: %v", err)
		return
	}
	check.CheckerOf(m.W).CheckBackup(m, out.Bytes())
	m.W.Report.Backups++
	m.Tell("gives a backup of entry %d", b.Index)
	*Backups.Of(m.W) = backups{Bytes: out.Bytes(), Index: b.Index, Of: m.ID}
}
