package node

import (
	"log/slog"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// Each write of the facts has all groups, so a write for each group would take quadratic time. A change is durable at
// once up to promptGroupsMax groups. With more, it waits for delayPerGroup times their number, so the bytes per second
// are constant. A crash meanwhile loses nothing that the next listing of the archive, or a peer, does not bring back.
const (
	promptGroupsMax = 64
	delayPerGroup   = time.Millisecond
)

// backupRecord is a process's copy of datadir.Facts.BackedUp: for each group, the archive that is known to have had a
// backup of it. See archive.Marker for its use. It is safe for concurrent use.
type backupRecord struct {
	fs     vfs.FS
	dir    string
	logger *slog.Logger

	mu                           sync.Mutex
	archives                     map[raft.GroupID]uint64 // nil until it has been read
	timer                        *time.Timer             // set while a write is scheduled
	isDirty, isClosed, hasWarned bool
}

func (r *backupRecord) has(group raft.GroupID, archive uint64) (bool, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	err := r.load()
	stored, ok := r.archives[group]
	return ok && stored == archive, err
}

// set is cheap if the record has the pair already. It repeats a write that has failed.
func (r *backupRecord) set(group raft.GroupID, archive uint64) {
	r.change(func() bool {
		stored, ok := r.archives[group]
		r.archives[group] = archive
		return !ok || stored != archive
	})
}

func (r *backupRecord) remove(group raft.GroupID) {
	r.change(func() bool {
		_, ok := r.archives[group]
		delete(r.archives, group)
		return ok
	})
}

// change calls edit on the loaded record, and writes the result at once or after a delay: see promptGroupsMax.
func (r *backupRecord) change(edit func() (hasChanged bool)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.load(); err != nil {
		r.warn(err)
		return
	}
	r.isDirty = edit() || r.isDirty
	switch {
	case len(r.archives) <= promptGroupsMax:
		r.save()
	case r.isDirty && r.timer == nil:
		r.timer = time.AfterFunc(time.Duration(len(r.archives))*delayPerGroup, func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.timer = nil
			r.save()
		})
	}
}

// close writes what is left. Nothing is written afterwards, because the directory may then be another process's.
func (r *backupRecord) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.timer != nil {
		r.timer.Stop()
	}
	r.save()
	r.isClosed = true
}

func (r *backupRecord) load() error {
	if r.archives != nil {
		return nil
	}
	facts, err := datadir.ReadFacts(r.fs, r.dir)
	if r.archives = facts.BackedUp; r.archives == nil && err == nil {
		r.archives = map[raft.GroupID]uint64{}
	}
	return err
}

func (r *backupRecord) save() {
	if !r.isDirty || r.isClosed {
		return
	}
	err := datadir.UpdateFacts(r.fs, r.dir, func(f *datadir.Facts) { f.BackedUp = r.archives })
	if r.isDirty = err != nil; r.isDirty {
		r.warn(err)
	}
}

func (r *backupRecord) warn(err error) {
	if !r.hasWarned {
		r.hasWarned = true
		r.logger.Warn("failed to record that the archive has had a backup; will retry", "error", err)
	}
}
