package repair

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// rebuildPlan is the part of a group's log that is copied to the new WAL, and the group's tombstone.
type rebuildPlan struct {
	wal.Recovered
	tombstone directory.Tombstone // Repair is set if entries are lost
}

func (d *Dir) planRebuild(old *wal.Salvaged) (plans []rebuildPlan, _ error) {
	removed, _, err := directory.ReadRemoved(d.config.FS, d.config.Dir)
	for _, summary := range old.Groups() {
		_, gone := slices.BinarySearch(removed, summary.Group)
		switch lost := old.Lost(summary.Group); {
		case gone:
		case !directory.IsInitialMembers(summary.Recovered):
			plans = append(plans, d.planGroup(summary, lost, old.Complete))
		case len(lost) == 0 || summary.Members.Index == 1:
			plans = append(plans, rebuildPlan{Recovered: summary.Recovered})
		}
	}
	return plans, err
}

func (d *Dir) planGroup(summary wal.Summary, lost []wal.Range, complete bool) rebuildPlan {
	p := rebuildPlan{Recovered: summary.Recovered, tombstone: d.tombstoneFrom(summary)}
	var newest snapshot.Meta
	newest.Index, newest.Term = d.snapshots.End(summary.Group)
	//mutant:false rebuild-keeps-a-superseded-log
	if s := directory.LogState(summary.Recovered); supersedesLog(newest, s) {
		s, lost = directory.ResetTo(s, newest), nil
		p.HardState, p.FirstIndex, p.BaseTerm, p.LastIndex = s.HardState, s.First, s.BaseTerm, s.Last
	}
	for _, r := range lost {
		if r.First <= newest.Index { // the snapshot replaces these entries
			p.FirstIndex = min(r.Last, newest.Index) + 1
			p.BaseTerm, _ = summary.Term(p.FirstIndex - 1)
		}
		if r.Last > newest.Index {
			//mutant:replace r.First r.Last rebuilt-log-ends-inside-the-hole
			p.LastIndex, p.tombstone.Repair = max(r.First-1, newest.Index), true
			break
		}
	}
	//mutant:false incomplete-summary-trusted
	if !complete {
		//mutant:replace p.tombstone.CurrentTerm p.tombstone.LastTerm lost-tail-in-the-last-entrys-term
		p.tombstone.Advance(raft.UnknownIndex, p.tombstone.CurrentTerm)
		p.tombstone.Repair = true
	}
	return p
}

func (d *Dir) hasPeer(p rebuildPlan) bool {
	return !directory.IsInitialMembers(p.Recovered) && !d.isAlone(p.tombstone.Members)
}

// supersedesLog reports whether a snapshot was received, and a crash came before the log was reset to it.
func supersedesLog(m snapshot.Meta, log raft.LogState) bool {
	return m.Index >= log.First && !directory.Holds(log, m)
}
