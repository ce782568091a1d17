package startup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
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

func (s *script) run(settings Settings, want error, steps ...expected) {
	s.Helper()
	s.steps = steps
	act := func(_ context.Context, step Step) error { return s.next(step).err }
	err := Execute(s.Context(), vfs.OS(), s.dir, settings, Actions{
		AskPeers: func(_ context.Context, step Step) (Response, error) {
			if step.State.Kind == datadir.Usable && step.Settings.Mode != ModeJoin { // it has no rival
				return Response{Peers: Silent}, nil
			}
			return Response{Peers: s.next(step).peers}, nil
		},
		Wait:    func(ctx context.Context, step Step, _ error) error { return act(ctx, step) },
		Restore: func(_ context.Context, step Step) (*Survivor, error) { return s.next(step).survivor, nil },
		Force:   act, Replace: act, Open: act,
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
	open := func(_ context.Context, step Step) error {
		lock, err := datadir.Lock(step.Locked, s.dir)
		s.must(err)
		release = lock.Close
		return nil
	}
	s.must(Execute(t.Context(), vfs.OS(), s.dir, replacing, Actions{Open: open}))
	ask := func(_ context.Context, step Step) (Response, error) { return Response{}, s.next(step).err }
	if err := Execute(t.Context(), vfs.OS(), s.dir, replacing, Actions{AskPeers: ask}); !errors.Is(err, vfs.ErrLocked) {
		t.Errorf("second start: %v", err)
	}
	s.must(release())
	if s.isLocked() {
		t.Error("the directory is still locked")
	}
}

func TestEtcdFilesAreRejectedWithoutMigrate(t *testing.T) {
	for _, paths := range []string{
		"member/snap/db", "member/wal/0000000000000000-0000000000000000.wal",
		"member.pre-balsa/snap/db migration/committed/identity",
	} {
		s := newScript(t)
		for name := range strings.FieldsSeq(paths) {
			name = filepath.Join(s.dir, name)
			s.must(errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, nil, 0o600)))
		}
		open := func(context.Context, Step) error { return nil }
		err := Execute(t.Context(), vfs.OS(), s.dir, replacing, Actions{Open: open})
		if condition.Of(err) != condition.Invalid || datadir.HasLockFile(vfs.OS(), s.dir) {
			t.Errorf("%s: %v; lock file: %v", paths, err, datadir.HasLockFile(vfs.OS(), s.dir))
		}
	}
}

// etcdOwns is a file system on which the directories of etcd whose paths contain part are another user's.
type etcdOwns struct {
	vfs.FS
	part string
}

func (f etcdOwns) List(dir string) ([]string, error) {
	if strings.Contains(dir, f.part) {
		return nil, os.ErrPermission
	}
	return f.FS.List(dir)
}

func TestUnreadableEtcdFilesAreRejected(t *testing.T) {
	for _, part := range []string{"/member", "/member/snap", "/member/wal"} {
		s := newScript(t)
		s.must(os.MkdirAll(filepath.Join(s.dir, "member"), 0o700))
		open := func(context.Context, Step) error { return nil }
		err := Execute(t.Context(), etcdOwns{vfs.OS(), part}, s.dir, replacing, Actions{Open: open})
		// The files may be Balsa's.
		if condition.Of(err) != condition.Invalid || !strings.Contains(err.Error(), "may have a member's data") {
			t.Errorf("%s: %v", part, err)
		}
	}
}
