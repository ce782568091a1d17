package directory

import (
	"errors"
	"fmt"
	"math"

	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/vfs"
)

// Disaster recovery after quorum loss: a survivor's data directory becomes a new single-member cluster.
//
// The log gets one more entry, in a new term: a configuration with only this member. A configuration is in force as
// soon as it is in the log, so the member elects itself at its next start, and commits its whole log, including entries
// that were uncommitted.
//
// The cluster gets a new ID. Otherwise the old members, if they were only partitioned, could come back and elect a
// second leader of the same cluster.
//
// A crash must never leave a single-member cluster under the old ID, so the new ID comes first. The identity file is
// atomically replaced by one with the new ID and the flag Unfinished. The next process that opens the directory appends
// the entry before anything else, and then clears the flag. After a crash between the two, the entry is appended again,
// which is harmless.

// ErrNothingToSave is wrapped by the error of ForceNewCluster for a data directory without any entries.
var ErrNothingToSave = errors.New("its log is empty")

// ForceNewCluster turns the data directory dir into a single-member cluster with the given ID. It first calls check
// with the directory's contents, and changes nothing if that fails.
//
// A flag may be left in place. So if the last start requested a new cluster too, it acts only where that cannot split
// the cluster, and only if check passes. Otherwise nothing changes and done is false. See ForgetNewCluster.
func ForceNewCluster(fsys vfs.FS, dir string, clusterID uint64, check func(DataDir) error) (done bool, err error) {
	//mutant:later 3 force-locks-a-foreign-directory
	if _, err := datadir.ReadManifest(fsys, dir); err != nil { // before locking, which would create a file
		return false, err
	}
	lock, err := datadir.Lock(fsys, dir)
	if err != nil {
		return false, err
	}
	defer lock.Close()
	o, err := datadir.ReadManifest(fsys, dir)
	if err != nil {
		return false, err
	}
	if o.Forced && o.Unfinished {
		return true, FinishNewCluster(fsys, dir, &o)
	}
	f, err := readSurvivor(fsys, dir, o)
	var known standing
	if err == nil {
		known, err = standingIn(fsys, dir)
	}
	if o.Forced && (err != nil || !f.mayForceAgain(known) || check(f) != nil) {
		return false, nil // the member starts as usual
	}
	if err == nil && !o.Forced {
		err = check(f)
	}
	if err != nil {
		return false, err
	}
	if lineage.IsDrill(o.ClusterID) { // with another kind of ID, it would upload to the original's archive
		clusterID = lineage.Drill(clusterID)
	}
	if err := f.recordForced(fsys, dir); err != nil {
		return false, errorf("balsa: make %s a new cluster: %w", dir, err)
	}
	restore, origin := known.restore, datadir.Origin{Kind: datadir.Recovered}
	if len(f.Groups) == 1 {
		origin.Index, origin.Term = uint64(f.Groups[0].Log.Last), uint64(f.Groups[0].LastTerm())
	}
	//mutant:later 3 forced-identity-before-its-origin
	if err := origin.Write(fsys, dir, clusterID); err != nil {
		return false, errorf("balsa: make %s a new cluster: %w", dir, err)
	}
	o.PreviousIDs, o.ClusterID = o.Clusters(), clusterID
	o.Unfinished, o.Forced = true, true
	if err := o.Write(fsys, dir); err != nil {
		return false, errorf("balsa: make %s a new cluster: %w", dir, err)
	}
	if restore.Kind != 0 { // without it, the new cluster's history in the archive needs a promotion
		if err := datadir.UpdateFacts(fsys, dir, func(f *datadir.Facts) { f.Restore = restore }); err != nil {
			return true, errorf("balsa: make %s a new cluster: %w", dir, err)
		}
	}
	return true, FinishNewCluster(fsys, dir, &o)
}

// readSurvivor reads a directory, and fails if it cannot become a new cluster.
func readSurvivor(fsys vfs.FS, dir string, o datadir.Manifest) (DataDir, error) {
	//mutant:false forced-rehearsal-becomes-a-cluster
	if lineage.IsRehearsal(o.ClusterID) { // with another ID, it would accept writes and upload them
		abort := remedy.Args{File: datadir.AppliedPlanPath(dir), Dir: dir}
		return DataDir{}, errorf("balsa: %s is rehearsing a takeover, and was not changed. %w", dir,
			abort.Show(remedy.AbortRecovery, "Abort the rehearsal first").Err())
	}
	// Detect corruption now: afterwards there is no way back to the old cluster.
	f, err := readDir(fsys, dir, o, nil)
	f.WasForced = o.Forced
	switch {
	case err != nil:
		return f, err
	case !f.hasEntries() && len(f.Groups) > 0 && !f.Groups[0].Log.IsOutgrown():
		return f, f.Groups[0].Incomplete()
	case !f.hasEntries():
		return f, errorf("balsa: %s cannot become a new cluster: %w", dir, ErrNothingToSave)
	case len(o.PreviousIDs) == datadir.PreviousIDsMax:
		return f, fmt.Errorf("balsa: %s was forced into a new cluster %d times, which is the limit",
			dir, datadir.PreviousIDsMax)
	}
	return f, nil
}

// ForgetNewCluster records that this start does not force a new cluster, so that the next start that does takes effect.
func ForgetNewCluster(fsys vfs.FS, dir string) error {
	if o, err := datadir.ReadManifest(fsys, dir); err != nil || !o.Forced {
		return err
	}
	lock, err := datadir.Lock(fsys, dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	o, err := datadir.ReadManifest(fsys, dir)
	if err != nil || !o.Forced {
		return err
	}
	o.Forced = false
	return o.Write(fsys, dir)
}

// FinishSegmentBytes is the size of a new cluster's first WAL segment.
const FinishSegmentBytes = 64 << 10

// FinishNewCluster completes a forced new cluster in a locked data directory.
func FinishNewCluster(fsys vfs.FS, dir string, o *datadir.Manifest) error {
	if !o.Unfinished {
		return nil
	}
	// The process that replaced the identity may have been killed before that was durable. If the entry became durable
	// first, a power failure could bring the old ID back beside it.
	if err := fsys.SyncDir(dir); err != nil {
		return errorf("balsa: make %s a new cluster: %w", dir, err)
	}
	f, err := readDir(fsys, dir, *o, nil)
	if err != nil {
		return err
	}
	// The disk may be nearly full, so the WAL gets no more space than the entry needs.
	log, err := wal.Open(fsys, fspath.Join(dir, datadir.WALDir), wal.Options{
		ID: o.Incarnation, SegmentBytes: FinishSegmentBytes, Summary: fspath.Join(dir, datadir.SummaryName),
	})
	if err != nil {
		return err
	}
	var batch []wal.Save // a batch is atomic
	for _, g := range f.Groups {
		// Skip a group whose first entry or snapshot this host has not received: it would serve an empty state. The
		// group of all hosts is an exception. It has no state, and without it no host could be added.
		if _, member := g.Configuration.Member(o.Member); member || g.Log.Last > 0 || g.ID == math.MaxUint64 {
			batch = append(batch, g.singleMemberSave(Identity(o.Identity)))
		}
	}
	//mutant:later 3 force-finished-before-its-entry
	if err := errors.Join(log.Append(batch), log.Close()); err != nil {
		return err
	}
	done := *o
	done.Unfinished = false
	if err := done.Write(fsys, dir); err != nil {
		return err
	}
	*o = done
	return nil
}
