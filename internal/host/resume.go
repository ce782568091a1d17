package host

import (
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/resume"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/storage/wal"
)

// resumeIfJudged lifts the mark of a reverted directory, if the Config has a floor for exactly this log. After an error
// the WAL is closed.
func (h *Host) resumeIfJudged(state datadir.State, options wal.Options) (err error) {
	floor := h.config.Resume.Floor
	if floor == nil || state.Kind != datadir.Reverted || floor.Own != resume.EndOf(h.log.Group(resume.Group)) {
		return nil
	}
	h.log, err = h.repairs.Resume(options, *floor, state.Stopped)
	return err
}

// logReport describes this member's log to a reverted peer. Without a report, that peer keeps waiting.
func (h *Host) logReport(evidence datadir.RevertEvidence) []byte {
	groups := h.Groups()
	if len(groups) != 1 || groups[0].ID() != resume.Group || groups[0].Err() != nil {
		return nil
	}
	s := groups[0].Status()
	r, err := resume.NewReport(datadir.Identity(h.Identity()), h.log, s.Configuration.Configuration, evidence)
	tombstone, errTombstone := h.repairs.Tombstone(resume.Group)
	if err != nil || errTombstone != nil {
		return nil
	}
	r.HasLeader, r.Lost = s.Leader != 0, lineage.Position{Term: tombstone.LastTerm, Index: tombstone.LastIndex}
	r.Starting = groups[0].starting.Load()
	return r.Encode()
}
