package starter

import (
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/node/process"
	"github.com/balsa-raft/balsa/internal/server/member/writes"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// Up to 0.8, --store memory kept the keys only in full snapshots and the log. The conversion of such a directory is the
// host's usual recovery of a state machine that is behind. It restores the snapshot into a new store, which becomes
// current only once it is complete and durable, and applies the log. The snapshot and the log are not changed, so after
// a crash it continues or starts over. Only a later compaction removes them, once the store has their state.

// conversionFactor times the snapshot and the log is the space for the store, which has each key twice, and for the
// files that it rewrites.
const conversionFactor = 2

// prepareConversion fails if the disk has no space for the store that the first start with this release has to build.
// It precedes every change, so that the previous release can still start. A later start that fills the disk waits for
// space instead.
func (s *starter) prepareConversion(step startup.Step) error {
	switch step.Action {
	case startup.Move, startup.Force, startup.Run, startup.Resume:
	default:
		return nil
	}
	if step.State.LastStart.IsThisRelease() {
		return nil
	}
	bytes, hasRun := s.unconvertedBytes(step.Locked, step.State)
	if bytes == 0 || !hasRun && step.State.Origin.Kind == datadir.Recovered { // a recovery must not be held up
		return nil
	}
	disk := s.Env.MonitorDisk(s.Dir)
	space, err := disk.Measure(fspath.Join(step.State.Dir, datadir.StoreDir)) // it may be a mount
	if err != nil {
		space, err = disk.Measure(step.State.Dir)
	}
	//mutant:false conversion-fills-the-disk
	if needs := conversionFactor*bytes + space.Reserve(); err == nil && space.Free < needs {
		return condition.Invalidf("building the store of %s from its snapshot and log needs %d MiB of free disk "+
			"space, and there are %d MiB: free some space or grow the disk, and start again. Nothing was changed, so "+
			"the previous release can still start there", shell.Path(s.Dir), (needs-1)>>20+1, space.Free>>20)
	}
	if !hasRun { // it was restored, which also leaves a small state in a snapshot
		return nil
	}
	s.Logger.Info("building the store from the snapshot and the log", "size-bytes", bytes)
	return writes.RecordMemoryLimits(step.Locked, step.State, s.Settings)
}

// unconvertedBytes returns the size of the newest snapshot and of the log after it, if the store has to be built from
// those. Otherwise it returns zero, also after an error, which the start then reports or repairs.
func (s *starter) unconvertedBytes(files *datadir.Locked, dir datadir.State) (bytes int64, hasRun bool) {
	newest, bytes, err := newestSnapshot(files, dir)
	if err != nil || newest.Small || s.hasStoreAt(files, newest.Index) {
		return 0, false
	}
	var last raft.Index
	var errLog error
	_, err = host.ReadDataDirAndLog(files, dir.Dir, func(log *wal.Reader) {
		const pageBytes = 1 << 20
		last = log.Group(process.SoleGroup).LastIndex
		for from := newest.Index + 1; from <= last && errLog == nil; { // the segments are larger: they are preallocated
			var entries []raft.Entry
			entries, errLog = log.Entries(process.SoleGroup, from, last, pageBytes)
			for _, e := range entries {
				bytes, from = bytes+int64(len(e.Data)), e.Index+1
			}
		}
	})
	if err != nil || errLog != nil {
		return 0, false
	}
	return bytes, last > 1
}

// newestSnapshot returns zeros if there is none.
func newestSnapshot(files *datadir.Locked, dir datadir.State) (_ snapshot.Meta, bytes int64, _ error) {
	options := snapshot.Options{ClusterID: dir.ClusterID, PreviousIDs: dir.PreviousIDs}
	all, err := snapshot.Look(files, fspath.Join(dir.Dir, datadir.SnapshotsDir), options)
	if err != nil {
		return snapshot.Meta{}, 0, err
	}
	newest, exists, err := all.Latest(process.SoleGroup)
	if !exists {
		return snapshot.Meta{}, 0, err
	}
	r, err := all.Read(newest)
	if err != nil {
		return snapshot.Meta{}, 0, err
	}
	defer r.Close()
	return newest, r.Size(), nil
}

// hasStoreAt reports whether the directory has a store that has applied the entry. A member that has changed to the
// memory store has kept an older one. It is true if the store cannot be opened.
func (s *starter) hasStoreAt(files *datadir.Locked, index raft.Index) bool {
	if names, _ := files.List(fspath.Join(files.Dir, datadir.StoreDir)); len(names) == 0 {
		return false // opening it would create files
	}
	store, err := s.OpenStore()
	if err != nil {
		return true
	}
	defer store.Close()
	return store.State().Index >= uint64(index)
}
