package repair

import (
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/resume"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// Resume turns a reverted directory into one that repairs its log up to floor. It closes the WAL, and returns its
// successor. The floor is durable before the mark is lifted. After a crash in a later step, a peer's stamp marks the
// directory again.
func (d *Dir) Resume(o wal.Options, floor resume.Floor, stopped datadir.Stopped) (*wal.Log, error) {
	//mutant:later 3 revert-mark-lifted-before-the-floor
	if err := errors.Join(d.recordFloor(floor), d.log.Close()); err != nil {
		return nil, err
	}
	//mutant:replace floor.Position 0 resume-outruns-only-one-peer
	seen := max(floor.Position, stopped.Reverts[0].Position)
	stopped.Reverts = nil
	if err := stopped.Write(d.config.FS, d.config.Dir, datadir.Identity(d.host.Identity())); err != nil {
		return nil, err
	}
	if err := d.outrunStamps(o, seen); err != nil {
		return nil, errorf("balsa: rewrite the WAL of a reverted data directory: %w", err)
	}
	return d.OpenLog(o, false, d.snapshots, d.previousIDs)
}

func (d *Dir) recordFloor(floor resume.Floor) error {
	hard := d.log.Group(resume.Group).HardState
	//mutant:false resumed-member-votes-twice
	if floor.Term > hard.CurrentTerm {
		hard = raft.HardState{CurrentTerm: floor.Term}
	}
	if err := d.log.Append([]wal.Save{{Group: resume.Group, HardState: hard}}); err != nil {
		return err
	}
	//mutant:nil resumed-member-forgets-the-newest-log
	return d.markRepairing(resume.Group, directory.Tombstone{HardState: hard, Former: floor.Log})
}

// outrunStamps moves the WAL beyond the position that peers have seen, and forgets which starts wrote earlier ones.
// Otherwise the next handshake would stop the member again.
func (d *Dir) outrunStamps(o wal.Options, seen uint64) error {
	fsys, id := d.config.FS, datadir.Identity(d.host.Identity())
	old, err := wal.Salvage(fsys, d.walDir(), o)
	if err != nil {
		return err
	}
	if !old.Summarized {
		return fmt.Errorf("%s was not written: free some disk space, and start again", o.Summary)
	}
	summary, err := d.commitRebuild(old)
	if err == nil {
		err = d.rebuild(o, summary, seen)
	}
	if err != nil {
		return err
	}
	evidence, err := datadir.ReadRevertEvidence(fsys, d.config.Dir, id)
	if err != nil && !errors.Is(err, datadir.ErrCorrupt) {
		return err
	}
	evidence.Starts = nil
	return evidence.Write(fsys, d.config.Dir, id)
}
