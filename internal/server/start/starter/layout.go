package starter

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/internal/server/offline/appdata"
	"github.com/balsa-raft/balsa/internal/storage/cancelfs"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/storage/stagefs"
)

// inspect reads the state of the directory, and records it for the next decision. It makes a flat directory move once
// that is usable. Commands that only read one do not see it as Moving.
func (s *starter) inspect() (datadir.State, error) {
	state, err := s.config.Place.InspectFor(s.Settings)
	if err == nil && state.Member != 0 && s.isFlat(state.Dir) {
		err = s.checkNotApplications(state.Dir)
	}
	if state.Kind == datadir.Usable && s.isFlat(state.Dir) && !s.earlier.staysFlat {
		state.Kind = datadir.Moving
	}
	if err == nil {
		s.attempt.Inspected(state)
	}
	return state, err
}

// checkNotApplications keeps a start from moving the files of an application's member, or adding a store to them.
func (s *starter) checkNotApplications(dir string) error {
	err := appdata.CheckDir(s.config.Dirs().FS, dir)
	if data, ok := errors.AsType[*appdata.Error](err); ok {
		return condition.Invalidf("%s is %s, not of a server: choose another with --data-dir", s.Dir, data.Describe())
	}
	return err
}

// isFlat is false if --data-dir names the member/ of a data directory.
func (s *starter) isFlat(dir string) bool {
	dirs := s.config.Dirs()
	return dir == dirs.Data && !datadir.IsNested(dirs.FS, dir)
}

// unsettled are the states in which the locked directory is not, or not only, the member's.
var unsettled = []datadir.Kind{
	datadir.Etcd, datadir.Mixed, datadir.StrayEtcd, datadir.RollingBack, datadir.Moving, datadir.Swapped,
}

// link connects a locked member directory to the files that belong to it, and are outside. If a link has changed, the
// inspection is outdated.
func (s *starter) link(state datadir.State) (hasChanged bool, _ error) {
	dir := s.attempt.Locked()
	if dir == nil || slices.Contains(unsettled, state.Kind) {
		return false, nil
	}
	// A forced copy would rewrite the log of its original.
	if s.attempt.Settings.Force && !s.config.Dirs().IgnoresWAL(dir.Dir) {
		if err := memberdir.CheckOwnWAL(dir.Dir); err != nil {
			return false, err
		}
	}
	if err := s.setAsideOldWAL(dir.Dir); err != nil {
		return false, err
	}
	before := memberdir.Targets(dir.Dir)
	ignoredWAL := s.config.Dirs().IgnoresWAL(dir.Dir)
	if err := s.config.Dirs().Link(dir.Dir); err != nil {
		return false, err
	}
	adoptedWAL := ignoredWAL && !s.config.Dirs().IgnoresWAL(dir.Dir)
	if adoptedWAL && s.config.Dirs().HasWALOutside() { // the operator's backup script may predate this
		s.describeWALOutside(slog.LevelWarn)
	}
	if err := s.config.Dirs().CleanUpMigration(dir.Dir); err != nil {
		return false, err
	}
	return !slices.Equal(before, memberdir.Targets(dir.Dir)), memberdir.LockWAL(dir)
}

func (s *starter) setAsideOldWAL(dir string) error {
	movedTo, err := s.config.Dirs().SetAsideOldWAL(dir)
	if movedTo != "" {
		s.Logger.Warn("found a restored snapshot; moved the previous WAL aside", "directory", movedTo,
			"advice", "keep it for as long as the previous data directory, which cannot start without it")
	}
	return err
}

// move puts the member's files into member/: those of an interrupted restore, or of a flat directory. If member/ has a
// new restore already, it moves the old member aside.
func (s *starter) move(ctx context.Context, step startup.Step) error {
	log := s.Logger
	if step.State.Kind == datadir.Restored {
		return datadir.Install{FS: step.Locked, Dir: step.Locked.Dir, Layout: datadir.Restore}.Finish()
	}
	if step.State.Kind == datadir.Swapped {
		name, err := s.config.Dirs().SetAsideSwapped(step.State)
		if err == nil {
			log.Warn("found a restored snapshot in member/; moved the previous data aside", "directory", name)
		}
		return err
	}
	if hasStarted := datadir.IsPresent(step.Locked, fspath.Join(step.Locked.Dir, datadir.MoveName)); !hasStarted {
		if err := s.checkBeforeMove(step); err != nil {
			return err
		}
		// Such a start must fail without a change, because this may be the last copy. Or it repairs the member.
		if err := s.tryRecovery(ctx, step.Locked); err != nil {
			log.Warn("not moving the member's files into member/, because they do not open", "error", err)
			s.earlier.staysFlat = true
			return ctx.Err()
		}
	}
	err := s.config.Dirs().Move()
	if err == nil {
		log.Info("moved the member's files into member/", "data-dir", s.Dir)
	}
	return err
}

// checkBeforeMove keeps a start that is going to be rejected from moving the files.
func (s *starter) checkBeforeMove(step startup.Step) error {
	if err := checkOneGroup(s.config, step.Locked); err != nil {
		return err
	}
	if err := s.config.Dirs().CheckMove(); err != nil {
		return err
	}
	return dryRunPreflight(s.config, s.ports, step.Locked)
}

// tryRecovery opens the member's files, and changes none.
func (s *starter) tryRecovery(ctx context.Context, dir *datadir.Locked) error {
	if s.attempt.Settings.Force { // without its peers, the member cannot get back a state that it has lost
		if err := dryRun(ctx, s.config, s.ports, dir); err != nil {
			return err
		}
	}
	stage := stagefs.New(cancelfs.New(ctx, dir))
	defer stage.Discard()
	return dryRunRecovery(s.config, stage, dir.Dir)
}

// describeLayout logs where the files of the member directory dir are, if etcd would have them elsewhere.
func (s *starter) describeLayout(dir string) {
	dirs, log := s.config.Dirs(), s.Logger
	if s.isFlat(dir) { // it is being repaired or resumed
		log.Info("the member's files move into member/ at the next start; until then a copy of that is not a backup")
	}
	if dirs.IgnoresWAL(dir) {
		advice := "stop the member, move the files wal-* from there to " + dirs.WAL + ", and start it"
		if hasOther, _ := datadir.HasWAL(dirs.FS, dirs.WAL); hasOther {
			advice = dirs.WAL + " has another WAL: once that is no longer used, move it away; then " + advice
		}
		log.Warn("ignoring --wal-dir: this member already has its WAL elsewhere",
			"wal", fspath.Join(dir, datadir.WALDir), "advice", advice)
	} else if dirs.HasWALOutside() {
		s.describeWALOutside(slog.LevelInfo)
		s.warnOfNewerWAL(dir)
	}
}

func (s *starter) warnOfNewerWAL(dir string) {
	if s.config.Dirs().IsBehindWAL(dir) {
		s.Logger.Warn("the data directory is an older copy; applying the later writes from --wal-dir",
			"advice", "to return to the state of a copy, stop the member, and put back both of its directories")
	}
}

func (s *starter) describeWALOutside(level slog.Level) {
	s.Logger.Log(context.Background(), level,
		"the WAL is in --wal-dir, so a copy of the data directory alone does not start", "wal-dir", s.config.Dirs().WAL,
		"advice", `copy --wal-dir together with the data directory, or back up with "balsa snapshot save"`)
}
