package drill

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// The model does not predict where writes exist. It searches for them, in the cheapest locations first.

// copyOf takes an atomic snapshot of a directory.
func (d *drill) copyOf(dir string) string {
	synctest.Wait()
	to := d.newPath("copy")
	must(copyTree(dir, to))
	return to
}

// contentsOf returns what is readable in a data directory of Balsa or etcd, or in a snapshot file.
func (d *drill) contentsOf(path string) contents {
	v := version(path)
	if d.cache[v] == nil {
		d.cache[v] = d.salvage(path)
	}
	return d.cache[v]
}

// version returns a fingerprint that changes with any file below a path.
func version(path string) string {
	synctest.Wait()
	text := path
	for _, name := range filesIn(path) {
		if info, err := os.Stat(name); err == nil {
			text += fmt.Sprint(name, info.Size(), info.ModTime())
		}
	}
	return text
}

func (d *drill) salvage(path string) contents {
	temp := d.newPath("temp")
	must(os.Mkdir(temp, 0o700))
	defer os.RemoveAll(temp)
	dir, err := offline.Open(path, temp)
	if errors.Is(err, vfs.ErrLocked) {
		path = d.copyOf(path)
		defer os.RemoveAll(path)
		dir, err = offline.Open(path, temp)
	}
	if err == nil {
		defer dir.Close()
		if s, err := dir.Salvage(false); err == nil {
			defer s.Close()
			return d.contentsOfStore(s.Store)
		}
	}
	if store, _, err := backup.Read(path, backup.Options{}); err == nil {
		defer store.Close()
		return d.contentsOfStore(store)
	}
	return contents{}
}

func (d *drill) contentsOfStore(s *kv.Store) contents {
	r, err := s.Range(kv.RangeRequest{Key: []byte(writePrefix), RangeEnd: []byte(writeEnd)})
	must(err)
	c := contents{}
	for _, pair := range r.KVs {
		c.add(pair.Key, pair.Value, pair.CreateRevision)
	}
	d.addChanges(c, subjectsOfStore(s))
	return c
}

// directories returns a host's data directories, including those that are unmounted, moved aside or nested.
func (d *drill) directories(h *host) (dirs []string) {
	_ = filepath.WalkDir(h.dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() && slices.Contains([]string{datadir.WALDir, datadir.StoreDir}, e.Name()) {
			dirs = append(dirs, filepath.Dir(path))
		}
		return nil
	})
	if volume := h.unmounted[walMount]; volume != "" {
		whole := d.copyOf(h.data())
		wal := filepath.Join(whole, h.mountPoint)
		must(os.RemoveAll(wal), copyTree(volume, wal))
		dirs = append(dirs, whole)
	}
	return slices.Compact(dirs)
}

// lostWrites returns the acknowledged writes of which no copy exists.
func (d *drill) lostWrites() []*write {
	synctest.Wait()
	d.recordAcks()
	missing := filter(d.writes, func(w *write) bool { return !w.lost && !w.host.isTest })
	production := filter(d.hosts, func(h *host) bool { return !h.isTest })
	for _, h := range production {
		if len(missing) > 0 && h.server != h.wipedUnder { // a wiped server has its data only until it stops
			missing = d.read(h, true).missing(missing)
		}
	}
	for _, h := range production {
		for _, dir := range d.directories(h) {
			if len(missing) > 0 {
				missing = d.contentsOf(dir).missing(missing)
			}
		}
	}
	for _, b := range d.backups {
		missing = b.has.missing(missing)
	}
	for _, history := range d.histories() {
		if len(missing) > 0 {
			has, _ := d.restoreTest("--history", history)
			missing = has.missing(missing)
		}
	}
	return missing
}

func (d *drill) histories() []string {
	all := map[string]bool{}
	d.s3.with(func() {
		for _, key := range d.s3.objects.Names("") {
			if strings.Contains(key, "/full/") {
				all[historyOf(key)] = true
			}
		}
	})
	return slices.Sorted(maps.Keys(all))
}

// restoreTest returns what a restore of the archive gives, or the command's error.
func (d *drill) restoreTest(flags ...string) (_ contents, failure string) {
	defer d.postponeCrash()()
	args := append([]string{"backup", "restore", archiveURL, "--drill", "--data-dir", dataDir}, flags...)
	args = append(args, "--users-from", "point")
	if d.identityFile != "" {
		args = append(args, "--identity", d.identityFile)
	}
	defer os.RemoveAll(d.laptop.data())
	if p := d.runSilently(d.laptop, args...); p.code != 0 {
		return nil, p.failure()
	}
	return d.salvage(d.laptop.data()), ""
}

// checkCopies fails if an acknowledged write exists nowhere.
func (d *drill) checkCopies() {
	missing := d.lostWrites()
	for _, w := range missing {
		w.lost = d.isUnprotected(w)
	}
	if missing = filter(missing, func(w *write) bool { return !w.lost }); len(missing) > 0 {
		d.fail(nothingLost, "no disk or backup has %s, and the operator has not destroyed them", describe(missing))
	}
}

// saveInterval is how late a member may save its commit index and its peers' positions.
const saveInterval = 3 * time.Second

// isUnprotected reports whether a write may be overwritten after a revert. A member that crashes, or is copied while it
// runs, forgets which of its last entries were committed: see docs/internals/data-integrity.md.
func (d *drill) isUnprotected(w *write) bool {
	forgets := func(at time.Time) bool { return at.Sub(w.at) >= -tick && at.Sub(w.at) <= saveInterval }
	crashed := slices.ContainsFunc(d.processes, func(p *process) bool {
		return forgets(time.Unix(0, p.killedAt.Load()))
	})
	return d.reverted && d.mayFork() && (crashed || slices.ContainsFunc(d.copiedAt, forgets))
}

// destroy carries out an action with which the operator, and not Balsa, may destroy the last copy of a write.
func (d *drill) destroy(action func()) {
	d.checkCopies()
	action()
	for _, w := range d.lostWrites() {
		w.lost = true
	}
}
