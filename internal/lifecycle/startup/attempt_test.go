package startup

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

var errUnusable = condition.Sentinel(condition.Unusable, "unusable")

// script is a start on real files, whose actions are those that a test expects, in order.
type script struct {
	*testing.T
	dir   string
	steps []expected
}

type expected struct {
	action   Action
	peers    Peers
	survivor *Survivor
	err      error
	do       func()
}

func newScript(t *testing.T) *script { return &script{T: t, dir: filepath.Join(t.TempDir(), "data")} }

func (s *script) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// create gives the directory a member.
func (s *script) create(incarnation uint64) func() {
	return func() {
		built := s.TempDir()
		_, err := datadir.Open(vfs.OS(), built, datadir.Identity{ClusterID: 1, Member: 1, Incarnation: incarnation})
		s.must(errors.Join(err, os.MkdirAll(s.dir, 0o700)))
		s.must(os.Rename(filepath.Join(built, datadir.IdentityName), filepath.Join(s.dir, datadir.IdentityName)))
	}
}

func (s *script) unmount() { s.must(os.Rename(s.dir, filepath.Join(s.TempDir(), "volume"))) }

func (s *script) isLocked() bool {
	if !datadir.HasLockFile(vfs.OS(), s.dir) {
		return false
	}
	lock, err := datadir.Lock(vfs.OS(), s.dir)
	if err == nil {
		lock.Close()
	}
	return errors.Is(err, vfs.ErrLocked)
}

func (s *script) next(step Step) expected {
	if len(s.steps) == 0 || s.steps[0].action != step.Action {
		s.Fatalf("got the action %s for a directory that is %s, want %+v", step.Action, step.State.Kind, s.steps)
	}
	e := s.steps[0]
	s.steps = s.steps[1:]
	changes := step.Action != Ask && step.Action != Wait && step.Action != Restore
	if step.Condition != condition.Restarting && s.isLocked() != changes {
		s.Fatalf("%s: the directory is locked: %v", step.Action, !changes)
	}
	if e.do != nil {
		e.do()
	}
	return e
}

// drive is the loop of a server, with act in place of its actions, and check in place of its check of the peers.
func drive(
	ctx context.Context, fsys vfs.FS, dir string, settings Settings, check func() error, act func(Step) expected,
) (err error) {
	a, isOpen := NewAttempt(fsys, settings), false
	inspect := func() error {
		state, err := datadir.Inspect(fsys, dir)
		a.Inspected(state)
		return err
	}
	advance := func() error {
		if err := a.Lock(dir); a.MayAwaitLock(err) {
			defer a.Waited(ctx)
			return act(Step{Decision: Decision{Action: Wait, Condition: condition.Restarting}}).err
		} else if err := cmp.Or(err, inspect()); err != nil {
			return err
		}
		if a.ShouldCheckPeers() && check != nil {
			if err := check(); err != nil {
				return err
			}
		}
		step := a.Decide()
		if step.LacksLock() {
			return nil
		} else if step.Action == Exit {
			return a.ExitError(step)
		}
		switch e := act(step); {
		case step.Action == Ask:
			a.Responded(Response{Peers: e.peers})
		case step.Action == Wait:
			a.Waited(ctx)
		case step.Action == Force:
			a.Settings.Force = false
		case step.Action == Restore:
			defer a.Restored(e.survivor)
			return inspect()
		case step.Action == Replace && e.err != nil:
			return e.err
		case step.Action == Replace:
			defer a.Replaced()
			return inspect()
		default:
			isOpen = e.err == nil
			return a.FailedToOpen(step, e.err)
		}
		return nil
	}
	for ; err == nil && !isOpen; a.Unlock() {
		err = a.RetryOrFail(ctx, advance())
	}
	return err
}

func (s *script) run(settings Settings, want error, steps ...expected) {
	s.Helper()
	s.steps = steps
	err := drive(s.Context(), vfs.OS(), s.dir, settings, nil, func(step Step) expected {
		if step.Action == Ask && step.State.Kind == datadir.Usable && step.Settings.Mode != ModeJoin {
			return expected{peers: Silent} // it has no rival
		}
		return s.next(step)
	})
	if !errors.Is(err, want) || len(s.steps) > 0 || s.isLocked() {
		s.Errorf("got %v, want %v; steps left: %+v; locked: %v", err, want, s.steps, s.isLocked())
	}
}

var replacing = Settings{Mode: ModeNew, AutoReplace: true}

func TestMountDuringAQuery(t *testing.T) {
	s := newScript(t)
	s.run(Settings{Mode: ModeJoin}, nil, expected{action: Ask, peers: Unlisted, do: s.create(1)},
		expected{action: Ask, peers: Known}, expected{action: Run})
}

func TestMountDuringAReplacement(t *testing.T) {
	s := newScript(t)
	s.run(replacing, nil, expected{action: Ask, peers: Known},
		expected{action: Replace, do: func() { s.unmount(); s.create(1)() }, err: os.ErrInvalid}, expected{action: Run})
}

func TestUnmountDuringAnOpenDoesNotBootstrap(t *testing.T) {
	s := newScript(t)
	s.create(1)()
	s.run(Settings{Mode: ModeNew}, nil, expected{action: Run, do: s.unmount, err: errUnusable},
		expected{action: Ask, peers: Silent}, expected{action: Wait, do: s.create(1)}, expected{action: Run})
}

func TestUnmountDuringAWaitDoesNotBootstrap(t *testing.T) {
	s := newScript(t)
	s.create(1)()
	s.run(replacing, nil, expected{action: Run, err: errUnusable},
		expected{action: Ask, peers: Silent}, expected{action: Wait, do: s.unmount},
		expected{action: Ask, peers: Silent}, expected{action: Wait, do: s.create(1)}, expected{action: Run})
}

func TestReplacesOnce(t *testing.T) {
	s := newScript(t)
	s.create(1)()
	s.run(replacing, errUnusable, expected{action: Run, err: errUnusable}, expected{action: Ask, peers: Known},
		expected{action: Replace, do: s.create(2)}, expected{action: Run, err: errUnusable})
}

func TestOpensAgainAfterAWait(t *testing.T) {
	s := newScript(t)
	s.create(1)()
	s.run(replacing, nil, expected{action: Run, err: errUnusable}, expected{action: Ask, peers: Silent},
		expected{action: Wait}, expected{action: Ask, peers: Known}, expected{action: Run})
}

func TestForeignFilesAreNotReplaced(t *testing.T) {
	s, foreign := newScript(t), condition.Sentinel(condition.ForeignFiles, "foreign")
	s.create(1)()
	s.run(replacing, foreign, expected{action: Run, err: foreign})
}

func TestForcesOnce(t *testing.T) {
	s := newScript(t)
	s.create(1)()
	s.run(Settings{Mode: ModeNew, Force: true}, nil, expected{action: Force}, expected{action: Run})
}

func TestRestoresWhenTheSurvivorIsGone(t *testing.T) {
	s, running := newScript(t), true
	survivor := &Survivor{IsRunning: func(context.Context) bool { return running }}
	s.run(Settings{Mode: ModeNew, AutoRestore: true}, nil, expected{action: Restore, survivor: survivor},
		expected{action: Ask, peers: Silent}, expected{action: Wait},
		expected{action: Ask, peers: Silent}, expected{action: Wait, do: func() { running = false }},
		expected{action: Restore, do: s.create(1)}, expected{action: Run})
}

func TestWaitsForAnOperatorsCommand(t *testing.T) {
	s := newScript(t)
	var command *datadir.Locked
	restore := func() {
		s.create(1)()
		command, _ = datadir.Acquire(vfs.OS(), s.dir)
	}
	s.run(Settings{Mode: ModeExisting}, nil, expected{action: Ask, peers: Silent}, expected{action: Wait, do: restore},
		expected{action: Wait, do: func() { command.Release() }}, expected{action: Run})
}

// TestMemberKeepsTheLock: a second start fails before it asks or changes anything.
func TestMemberKeepsTheLock(t *testing.T) {
	s := newScript(t)
	var release func() error
	open := func(step Step) expected {
		if step.Action == Bootstrap {
			lock, err := datadir.Lock(step.Locked, s.dir)
			s.must(err)
			release = lock.Close
		}
		return expected{peers: None}
	}
	s.must(drive(t.Context(), vfs.OS(), s.dir, replacing, nil, open))
	if err := drive(t.Context(), vfs.OS(), s.dir, replacing, nil, s.next); !errors.Is(err, vfs.ErrLocked) {
		t.Errorf("second start: %v", err)
	}
	s.must(release())
	if s.isLocked() {
		t.Error("the directory is still locked")
	}
}

// TestFilesAppearBesideTheLock: another process fills a flat directory after this one has decided to lock member/.
func TestFilesAppearBesideTheLock(t *testing.T) {
	disk := memfs.New()
	a, s := NewAttempt(disk, Settings{Mode: ModeNew}), newScript(t)
	decide := func(lock string, state datadir.State) Step {
		defer a.Unlock()
		s.must(a.Lock(lock))
		a.Inspected(state)
		a.Responded(Response{Peers: None})
		return a.Decide()
	}
	flat := datadir.State{Dir: "data", Kind: datadir.Usable}
	decide("data/member", datadir.State{Dir: "data/member", Kind: datadir.Empty})
	if step := decide("data/member", flat); !step.LacksLock() {
		t.Errorf("%s with the lock of %s", step.Action, step.Locked.Dir)
	}
	if step := decide("data", flat); step.Action != Run || step.LacksLock() {
		t.Errorf("got %+v", step)
	}
}
