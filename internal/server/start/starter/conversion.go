package starter

import (
	"cmp"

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
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/raft"
)

// Up to 0.8, --store memory kept the keys only in full snapshots and the log. The conversion of such a directory is the
// host's usual recovery of a state machine that is behind. It restores the snapshot into a new store, which becomes
// current only once it is complete and durable, and applies the log. The snapshot and the log are not changed, so after
// a crash it continues or starts over. Only a later compaction removes them, once the store has their state.

// unconverted is the snapshot and the log from which a store has to be built.
type unconverted struct {
	snapshotBytes, logBytes int64
	versions                int64 // in both, without the tombstones of the log
	hasRun                  bool  // the log has more than what a restore writes
}

// storeBytes estimates the space for the store. It has each key twice, and rewrites its files. A snapshot has only a
// few bytes for a version with a small value, and the store has two rows: 900,000 keys of 16 bytes took 74 MB.
func (u unconverted) storeBytes() int64 {
	const copies, versionBytes = 2, 96
	return copies*(u.snapshotBytes+u.logBytes) + versionBytes*u.versions
}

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
	u := s.findUnconverted(step.Locked, step.State)
	isRecovery := !u.hasRun && step.State.Origin.Kind == datadir.Recovered // which must not be held up
	if u.storeBytes() == 0 || isRecovery {
		return nil
	}
	disk := s.Env.MonitorDisk(s.Dir)
	space, err := disk.Measure(fspath.Join(step.State.Dir, datadir.StoreDir)) // it may be a mount
	if err != nil {
		space, err = disk.Measure(step.State.Dir)
	}
	//mutant:false conversion-fills-the-disk
	if needs := u.storeBytes() + space.Reserve(); err == nil && space.Free < needs {
		return condition.Invalidf("building the store of %s from its snapshot and log needs %d MiB of free disk "+
			"space, and there are %d MiB: free some space or grow the disk, and start again. Nothing was changed, so "+
			"the previous release can still start there", shell.Path(s.Dir), (needs-1)>>20+1, space.Free>>20)
	}
	if !u.hasRun { // it was restored, which also leaves a small state in a snapshot
		return nil
	}
	s.Logger.Info("building the store from the snapshot and the log", "size-bytes", u.snapshotBytes+u.logBytes)
	if u.snapshotBytes > s.MemoryBytes { // no memory store has written it: the member was stopped while it received it
		return nil
	}
	return writes.RecordMemoryLimits(step.Locked, step.State, s.Settings)
}

// findUnconverted returns zero if the store need not be built from the newest snapshot and the log. It also does after
// an error, which the start then reports or repairs.
func (s *starter) findUnconverted(files *datadir.Locked, dir datadir.State) (u unconverted) {
	r, err := newestSnapshot(files, dir)
	if err != nil {
		return unconverted{}
	}
	var newest snapshot.Meta
	if r != nil {
		defer r.Close()
		newest, u.snapshotBytes = r.Meta(), r.Size()
	}
	if newest.Small || s.hasStoreAt(files, newest.Index) {
		return unconverted{}
	}
	if r != nil {
		if _, err = host.ReadSessionTable(r); err == nil {
			u.versions, err = kv.SnapshotVersions(r)
		}
	}
	var errLog error
	_, errDir := host.ReadDataDirAndLog(files, dir.Dir, func(log *wal.Reader) { errLog = u.addLog(log, newest.Index) })
	if cmp.Or(err, errDir, errLog) != nil {
		return unconverted{}
	}
	return u
}

// addLog counts the entries after an index. The sizes of the segments say little, because those are preallocated.
func (u *unconverted) addLog(log *wal.Reader, after raft.Index) error {
	const pageBytes = 1 << 20
	last := log.Group(process.SoleGroup).LastIndex
	u.hasRun = last > 1
	for from := after + 1; from <= last; {
		entries, err := log.Entries(process.SoleGroup, from, last, pageBytes)
		if err != nil {
			return err
		}
		for _, e := range entries {
			u.logBytes, from = u.logBytes+int64(len(e.Data)), e.Index+1
			var c kv.Command
			hasCommand := e.Type == raft.EntryCommand && len(e.Data) > host.HeaderBytes
			if hasCommand && c.UnmarshalBinary(e.Data[host.HeaderBytes:]) == nil {
				u.versions += kv.Op{Put: c.Put, Txn: c.Txn}.PutsMax()
			}
		}
	}
	return nil
}

// newestSnapshot returns nil if there is none. The caller closes it.
func newestSnapshot(files *datadir.Locked, dir datadir.State) (*snapshot.Reader, error) {
	options := snapshot.Options{ClusterID: dir.ClusterID, PreviousIDs: dir.PreviousIDs}
	all, err := snapshot.Look(files, fspath.Join(dir.Dir, datadir.SnapshotsDir), options)
	if err != nil {
		return nil, err
	}
	newest, exists, err := all.Latest(process.SoleGroup)
	if !exists {
		return nil, err
	}
	return all.Read(newest)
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
