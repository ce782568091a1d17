package migration

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/vfs"
)

// resultName has the outcome of a rollback, so that one that is resumed can report it too.
const resultName = "result.txt"

// FormerFiles stands for the directory of the former files in the description that a build returns. RollBack replaces
// it, because the name is chosen only when the rollback completes.
const FormerFiles = "before-rollback-TIME"

// RollBack makes dir etcd's data directory again, and describes the outcome. The caller holds the directory's lock, if
// it has a Balsa member.
//
// build creates a new data directory of etcd, and describes it. If it is nil, etcd gets its own files back. After a
// crash, neither etcd nor Balsa starts until RollBack is called again; build is then not called.
func RollBack(dir, walDir string, build func(dir string) (string, error)) (result string, _ error) {
	l := layout{dir: dir, walDir: walDir}
	in := l.install(datadir.Rollback)
	lock, err := l.lock()
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if committed, err := in.IsCommitted(); err != nil {
		return "", err
	} else if !committed {
		belongsToEtcd := !l.isFenced() && !exists(l.keptSnap()) && etcddata.IsDir(dir)
		if build == nil && belongsToEtcd {
			return dir + " is etcd's data directory already. Nothing was changed.", l.removeWork()
		}
		if err := l.stageRollback(in, build); err != nil {
			return "", errors.Join(err, osfile.RemoveAll(filepath.Join(dir, in.Work)))
		}
	}
	// The file is gone if only its directory is left.
	text, _ := bounded.ReadFile(filepath.Join(dir, in.Clearing, resultName), bounded.NoteBytesMax)
	old := filepath.Join(dir, "before-rollback-"+time.Now().UTC().Format("20060102-150405.000"))
	result = strings.ReplaceAll(string(text), FormerFiles, filepath.Base(old))
	return fmt.Sprintf("%s\nThe former files are in %s.", result, old), l.finishRollback(in, old)
}

func (l layout) stageRollback(in datadir.Install, build func(dir string) (string, error)) error {
	if err := l.checkRollback(build != nil); err != nil {
		return err
	}
	work, result := filepath.Join(l.dir, in.Work), "etcd has its own files back."
	err := errors.Join(osfile.RemoveAll(work), vfs.OS().MkdirAll(work))
	if err == nil && build != nil {
		result, err = build(work)
	}
	if err == nil { // this also makes the name of what build has created durable
		err = datadir.WriteFile(vfs.OS(), filepath.Join(work, resultName), strings.NewReader(result))
	}
	if err != nil {
		return err
	}
	return in.Commit(work)
}

func (l layout) checkRollback(builds bool) error {
	if err := memberdir.CheckOwnWAL(datadir.Nested(l.dir)); err != nil {
		return err
	}
	d, err := etcddata.OpenDir(l.dir, l.walDir)
	if err == nil {
		d.Close()
	}
	keptSegments, _ := os.ReadDir(l.keptWAL())
	switch {
	case errors.Is(err, etcddata.ErrInUse):
		return fatal("etcd is running on %s: stop it first", l.dir)
	case exists(l.keptSnap()) && !exists(l.keptWAL()):
		return fatal("%s has no WAL of etcd: pass the --wal-dir that etcd had", filepath.Dir(l.keptSnap()))
	case builds:
	case exists(l.keptSnap()) && !l.isFenced() && etcddata.IsDir(l.dir):
		return fatal("%s has etcd's files in both member and %s: move the outdated ones away", l.dir, KeptName)
	case !exists(l.keptSnap()) && (!etcddata.IsDir(l.dir) || len(keptSegments) > 0):
		return fatal("%s lacks the db that etcd had: pass --from, or add this server to etcd as a new member", l.dir)
	}
	return nil
}

// finishRollback is idempotent. The fence keeps etcd from starting on an incomplete set of files until it is lifted.
func (l layout) finishRollback(in datadir.Install, old string) error {
	fsys, ready := vfs.OS(), filepath.Join(l.dir, in.Clearing)
	built, cleared := filepath.Join(ready, datadir.EtcdDir), filepath.Join(ready, "cleared")
	snap, aside := etcddata.SnapDir(l.dir), filepath.Join(l.dir, in.Old)
	// ifExists moves a directory in one step, and replaces the destination.
	ifExists := func(from, to string) error {
		if found, err := lookFor(from); !found {
			return err
		}
		return errors.Join(fsys.MkdirAll(filepath.Dir(to)), osfile.RemoveAll(to), moveDir(from, to))
	}
	// setAside keeps an existing destination: after a crash, an etcd that failed to start may have created an empty db.
	setAside := func(from, to string) error {
		isSetAside, err := lookFor(to)
		if err != nil {
			return err
		}
		if isSetAside {
			return osfile.RemoveAll(from)
		}
		return ifExists(from, to)
	}
	steps := []func() error{
		l.fence,
		func() error { return l.dirs().ClearNested(in.Layout) },
		func() error { return l.dirs().ClearFlat(in.Layout) },
		func() error { return datadir.SetMarker(fsys, filepath.Join(l.dir, datadir.MoveName), false) },
	}
	isBuilt, err := lookFor(built)
	if err != nil {
		return l.rollbackFailed(err)
	}
	if isBuilt { // move etcd's old files aside
		steps = append(steps,
			func() error { return setAside(snap, filepath.Join(aside, datadir.EtcdDir, "snap")) },
			func() error { return moveWAL(l.wal(), etcddata.WALDir(aside, "")) },
			func() error { return ifExists(l.keptSnap(), layout{dir: aside}.keptSnap()) },
			func() error { return moveWAL(l.keptWAL(), layout{dir: aside}.keptWAL()) },
			func() error { return datadir.Rename(fsys, built, cleared) })
	}
	steps = append(steps,
		func() error { return l.replaceDB(filepath.Join(cleared, "snap")) },
		func() error { return moveWAL(filepath.Join(cleared, filepath.Base(etcddata.WALDir("", ""))), l.wal()) },
		func() error { return l.replaceDB(l.keptSnap()) },
		func() error { return moveWAL(l.keptWAL(), l.wal()) },
		func() error {
			for _, empty := range []string{l.keptWAL(), filepath.Dir(l.keptSnap())} {
				osfile.Remove(empty) // anything else in it is the operator's
			}
			return datadir.RemoveAll(fsys, l.fencePath())
		},
		func() error { return ifExists(aside, old) },
		func() error { return datadir.RemoveAll(fsys, ready) })
	for _, step := range steps {
		if err := step(); err != nil {
			return l.rollbackFailed(err)
		}
	}
	_ = datadir.RemoveOldLinks(fsys, datadir.Nested(l.dir)) // etcd starts with them too
	return l.removeWork()
}

func (l layout) rollbackFailed(err error) error {
	return fmt.Errorf("roll back %s: %w; fix the cause, and run this command again", l.dir, err)
}

func (l layout) removeWork() error { return l.install(datadir.Migration).RemoveWork() }

// replaceDB puts a directory with etcd's db in the place of the placeholder's, unless that is done.
func (l layout) replaceDB(from string) error {
	if found, err := lookFor(from); !found {
		return err
	}
	if err := l.dirs().RemoveDB(from); err != nil {
		return err
	}
	return moveDir(from, etcddata.SnapDir(l.dir))
}

// adviseRollback completes an error that advises to run etcd, which a fence prevents.
func (l layout) adviseRollback(err error) error {
	if condition.Of(err) != condition.Invalid || !l.isFenced() {
		return err
	}
	return fmt.Errorf(`%w; before you start etcd on this directory, run "balsa migrate rollback"`, err)
}
