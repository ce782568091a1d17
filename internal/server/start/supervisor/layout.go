package supervisor

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/server/offline/appdata"
	"github.com/balsa-raft/balsa/internal/server/start/memberdir"
	"github.com/balsa-raft/balsa/internal/storage/cancelfs"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/storage/stagefs"
)

// inspect makes a flat directory move once it is usable. Commands that only read one do not see it as Moving.
func (s *actions) inspect() (datadir.State, error) {
	state, err := s.InspectDataDir()
	if err == nil && state.Member != 0 && s.isFlat(state.Dir) {
		err = s.checkNotApplications(state.Dir)
	}
	if state.Kind == datadir.Usable && s.isFlat(state.Dir) && !s.staysFlat {
		state.Kind = datadir.Moving
	}
	return state, err
}

// checkNotApplications keeps a start from moving the files of an application's member, or adding a store to them.
func (s *actions) checkNotApplications(dir string) error {
	err := appdata.CheckDir(s.Dirs().FS, dir)
	if data, ok := errors.AsType[*appdata.Error](err); ok {
		return condition.Invalidf("%s is %s, not of a server: choose another with --data-dir", s.Dir, data.Describe())
	}
	return err
}

// isFlat is false if --data-dir names the member/ of a data directory.
func (s *actions) isFlat(dir string) bool {
	dirs := s.Dirs()
	return dir == dirs.Data && !datadir.IsNested(dirs.FS, dir)
}

// link connects a member directory to the files that belong to it, and are outside.
func (s *actions) link(dir *datadir.Locked) (changed bool, _ error) {
	if s.force && !s.Dirs().IgnoresWAL(dir.Dir) { // a copy would rewrite the log of its original
		if err := memberdir.CheckOwnWAL(dir.Dir); err != nil {
			return false, err
		}
	}
	if err := s.setAsideOldWAL(dir.Dir); err != nil {
		return false, err
	}
	before := memberdir.Targets(dir.Dir)
	ignoredWAL := s.Dirs().IgnoresWAL(dir.Dir)
	if err := s.Dirs().Link(dir.Dir); err != nil {
		return false, err
	}
	adoptedWAL := ignoredWAL && !s.Dirs().IgnoresWAL(dir.Dir)
	if adoptedWAL && s.Dirs().HasWALOutside() { // the operator's backup script may predate this
		s.describeWALOutside(slog.LevelWarn)
	}
	if err := s.Dirs().CleanUpMigration(dir.Dir); err != nil {
		return false, err
	}
	return !slices.Equal(before, memberdir.Targets(dir.Dir)), memberdir.LockWAL(dir)
}

func (s *actions) setAsideOldWAL(dir string) error {
	movedTo, err := s.Dirs().SetAsideOldWAL(dir)
	if movedTo != "" {
		s.Logger.Warn("found a restored snapshot; moved the previous WAL aside", "directory", movedTo,
			"advice", "keep it for as long as the previous data directory, which cannot start without it")
	}
	return err
}

func (s *actions) move(ctx context.Context, step startup.Step) error {
	log := s.Logger
	if step.State.Kind == datadir.Swapped {
		name, err := s.Dirs().SetAsideSwapped(step.State)
		if err == nil {
			log.Warn("found a restored snapshot in member/; moved the previous data aside", "directory", name)
		}
		return err
	}
	if hasBegun := datadir.IsPresent(step.Locked, fspath.Join(step.Locked.Dir, datadir.MoveName)); !hasBegun {
		if err := s.checkBeforeMove(step); err != nil {
			return err
		}
		// Such a start must fail without a change, because this may be the last copy. Or it repairs the member.
		if err := s.tryRecovery(ctx, step.Locked); err != nil {
			log.Warn("not moving the member's files into member/, because they do not open", "error", err)
			s.staysFlat = true
			return ctx.Err()
		}
	}
	err := s.Dirs().Move()
	if err == nil {
		log.Info("moved the member's files into member/", "data-dir", s.Dir)
	}
	return err
}

// checkBeforeMove keeps a start that is going to be rejected from moving the files.
func (s *actions) checkBeforeMove(step startup.Step) error {
	if err := checkOneGroup(s.Server, step.Locked); err != nil {
		return err
	}
	if err := s.Dirs().CheckMove(); err != nil {
		return err
	}
	return dryRunPreflight(s.Server, s.ports, step.Locked)
}

// tryRecovery opens the member's files, and changes none.
func (s *actions) tryRecovery(ctx context.Context, dir *datadir.Locked) error {
	if s.force { // without its peers, the member cannot get back a state that it has lost
		if err := dryRun(ctx, s.Server, s.ports, dir); err != nil {
			return err
		}
	}
	stage := stagefs.New(cancelfs.New(ctx, dir))
	defer stage.Discard()
	return dryRunRecovery(s.Server, stage, dir.Dir)
}

// describeLayout logs where the files of the member directory dir are, if etcd would have them elsewhere.
func (s *actions) describeLayout(dir string) {
	dirs, log := s.Dirs(), s.Logger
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

func (s *actions) warnOfNewerWAL(dir string) {
	if s.Dirs().IsBehindWAL(dir) {
		s.Logger.Warn("the data directory is an older copy; applying the later writes from --wal-dir",
			"advice", "to return to the state of a copy, stop the member, and put back both of its directories")
	}
}

func (s *actions) describeWALOutside(level slog.Level) {
	s.Logger.Log(context.Background(), level,
		"the WAL is in --wal-dir, so a copy of the data directory alone does not start", "wal-dir", s.Dirs().WAL,
		"advice", `copy --wal-dir together with the data directory, or back up with "balsa snapshot save"`)
}
