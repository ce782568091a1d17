package newhistory

import (
	"log/slog"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

// Directory is what a member's directory shows before a start changes it. The zero value is a new directory.
type Directory struct {
	HasRun     bool
	Provenance datadir.Provenance
	// Forced is what --force-new-cluster has left. A restore records its request in the store instead.
	Forced datadir.Forced
	Loss   datadir.LossFacts
}

// Prepare must precede the start of the node, which replaces the epoch, and lifts the mark of a reverted directory if
// isResuming is set.
func Prepare(fsys vfs.FS, s datadir.State, isResuming bool, log *slog.Logger) Directory {
	d := Directory{!datadir.IsUnstarted(fsys, s.Dir), s.LastStart.Provenance, s.Force, s.Facts.LostWrites}
	if isResuming {
		d.Loss.WasReverted = true
		recordLoss(fsys, s.Dir, d.Loss, log)
	}
	return d
}

// recordLoss only logs an error: the process still knows the facts, and a full disk must not delay the new history.
func recordLoss(fsys vfs.FS, dir string, loss datadir.LossFacts, log *slog.Logger) {
	if err := datadir.UpdateFacts(fsys, dir, func(f *datadir.Facts) { f.LostWrites = loss }); err != nil {
		log.Warn("failed to record whether a new history is due", "error", err)
	}
}

// MarkOriginal lets a later start or recovery tell this directory from a copy of it.
func (s *Starter) MarkOriginal() {
	if datadir.ProvenanceOf(s.Files(), s.MemberDir) == datadir.IsOriginal {
		return
	}
	if err := datadir.MarkOriginal(s.Files(), s.MemberDir); err != nil {
		s.Logger.Warn("failed to mark the data directory as the original; a recovery from it would end all leases",
			"error", err)
	}
	if datadir.ProvenanceOf(s.Files(), s.MemberDir) == datadir.IsCopy { // or each restart would start a new history
		_ = datadir.ForgetProvenance(s.Files(), s.MemberDir) // the warning above has the cause
	}
}

// record durably changes the facts that the directory has. The caller has the turn.
func (s *Starter) record(loss datadir.LossFacts) {
	if loss != s.recorded {
		recordLoss(s.Files(), s.MemberDir, loss, s.Logger)
		s.recorded = loss
	}
}
