package host

import (
	"cmp"
	"errors"
	"io/fs"
	"math"
	"path"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/wal"
)

// Folder describes the contents of a data directory.
type Folder struct {
	Identity
	Former []uint64    // clusters that it belonged to before, oldest first
	Groups []GroupData // ascending by ID
}

// GroupData is what a data directory has of one group.
type GroupData struct {
	ID            raft.GroupID
	Log           raft.LogState // as the next start will find it; it has a Former while it is being repaired
	Snapshot      snapshot.Meta // the newest one; its Index is zero if there is none
	Configuration raft.ConfigurationAt
}

// LastTerm returns the term of the last entry.
func (d GroupData) LastTerm() raft.Term { return d.Log.LastTerm() }

// Incomplete returns an error that wraps ErrCorrupt if the log lacks entries that it had, and nil otherwise.
func (d GroupData) Incomplete() error {
	if d.Log.IsOutgrown() {
		return nil
	}
	return errorf(`%w: the log of group %d is being repaired, and lacks entries after %d: start this member with `+
		`its peers, or keep what is readable with "balsa recover plan"`, ErrCorrupt, datadir.PublicID(d.ID), d.Log.Last)
}

// ReadFolder inspects the data directory dir, without modifying it. The error wraps vfs.ErrLocked if a process uses it,
// and fs.ErrNotExist if it is not a data directory. Corrupt or missing files cause the same error as at a start.
func ReadFolder(fsys vfs.FS, dir string) (f Folder, err error) {
	err = withDir(fsys, dir, func(o datadir.Manifest) error {
		f, err = readDir(fsys, dir, o)
		return err
	})
	return f, err
}

// withDir locks dir, if it is a data directory, and calls do.
func withDir(fsys vfs.FS, dir string, do func(datadir.Manifest) error) error {
	if _, err := datadir.ReadManifest(fsys, dir); err != nil { // before the lock, which would make a file in dir
		return err
	}
	lock, err := datadir.Lock(fsys, dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	o, err := datadir.ReadManifest(fsys, dir)
	if err != nil {
		return err
	}
	return do(o)
}

// stored is the WAL and the snapshots of a locked data directory.
type stored struct {
	fsys      vfs.FS
	dir       string
	log       *wal.Reader // the caller of openStored closes it
	snapshots *snapshot.Store
}

func openStored(fsys vfs.FS, dir string, o datadir.Manifest, recovering func(done, total int64)) (stored, error) {
	if summary, err := unfinishedRebuild(fsys, dir); err != nil {
		return stored{}, err
	} else if summary != "" {
		return stored{}, errorf("%w: the WAL repair in %s was interrupted: start the member", ErrCorrupt, dir)
	}
	log, err := wal.Read(fsys, path.Join(dir, datadir.WALDir), wal.Options{
		ID: o.Incarnation, Recovering: recovering, Summary: path.Join(dir, datadir.SummaryName),
	})
	if err != nil {
		return stored{}, markCorrupt(err)
	}
	options := snapshot.Options{ClusterID: o.ClusterID, Former: o.Former}
	snapshots, err := snapshot.Look(fsys, path.Join(dir, datadir.SnapshotsDir), options)
	if err != nil {
		return stored{}, errors.Join(err, log.Close())
	}
	return stored{fsys, dir, log, snapshots}, nil
}

// readDir reads a locked data directory.
func readDir(fsys vfs.FS, dir string, o datadir.Manifest) (Folder, error) {
	f := Folder{Identity: Identity(o.Identity), Former: o.Former}
	c, err := openStored(fsys, dir, o, nil)
	if err != nil {
		return f, err
	}
	defer c.log.Close()
	return f, c.readGroups(&f)
}

// readGroups adds the groups to f.
func (c stored) readGroups(f *Folder) error {
	log, snapshots := c.log, c.snapshots
	ids, err := storedGroups(log, snapshots)
	if err != nil {
		return err
	}
	for _, g := range slices.DeleteFunc(log.Groups(), isFounders) { // also those that have only a vote
		ids = append(ids, g.Group)
	}
	removed, rejoined, err := readRemoved(c.fsys, c.dir)
	if err != nil {
		return err
	}
	repairing := map[raft.GroupID]tombstone{}
	for _, id := range rejoined {
		if r, err := readTombstone(c.fsys, path.Join(c.dir, datadir.RemovedDir), rejoinedName(id)); err != nil {
			return err
		} else if r.repair {
			ids, repairing[id] = append(ids, id), r
		}
	}
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		if _, gone := slices.BinarySearch(removed, id); gone {
			continue // a crash has left something of it
		}
		d, err := readGroup(c.dir, id, log, snapshots)
		// The founders say nothing of a group that has had a log here before.
		if _, back := slices.BinarySearch(rejoined, id); err == nil && !back && len(d.Configuration.Members) == 0 {
			d.Configuration.Configuration, _, err = keptFounders(log, id)
		}
		if err != nil {
			return err
		}
		if d.Log.Former = repairing[id].Former; d.Log.IsOutgrown() {
			d.Log.Former = raft.Former{}
		}
		d.Log.HardState = cmp.Or(d.Log.HardState, repairing[id].HardState)
		f.Groups = append(f.Groups, d)
	}
	return c.addHostsGroup(f)
}

// addHostsGroup gives the group of all hosts of balsa.OpenHost its founders, if other groups have started before it.
// ForceNewCluster would otherwise leave the lost hosts in it, and no host could ever be added.
func (c stored) addHostsGroup(f *Folder) error {
	const hosts, marked raft.GroupID = math.MaxUint64, 1 << 48
	if !slices.ContainsFunc(f.Groups, func(d GroupData) bool { return d.ID >= marked }) {
		return nil
	}
	content, err := datadir.FoundersFile.ReadContent(c.fsys, c.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if f.Groups[len(f.Groups)-1].ID != hosts {
		f.Groups = append(f.Groups, GroupData{ID: hosts, Log: raft.LogState{First: 1}})
	}
	if d := &f.Groups[len(f.Groups)-1]; err == nil && len(d.Configuration.Members) == 0 {
		d.Configuration.Configuration, err = datadir.DecodeFounders(content)
	}
	if err != nil {
		return datadir.FoundersFile.WrapError(c.dir, err)
	}
	return nil
}

// readGroup puts a group's log and newest snapshot together, as Group.recover does.
func readGroup(dir string, id raft.GroupID, log recoveredLog, snapshots *snapshot.Store) (GroupData, error) {
	d := GroupData{ID: id, Log: logState(log.Group(id))}
	newest, ok, err := snapshots.Latest(id)
	if err == nil {
		err = checkGap(dir, d.Log, newest, ok)
	}
	if err != nil {
		return d, err
	}
	if ok {
		if !holds(d.Log, newest) {
			d.Log = resetTo(d.Log, newest)
		}
		base, err := raft.DecodeConfiguration(newest.Configuration)
		if err != nil {
			return d, errorf("balsa: %s: the snapshot at %d: %w", dir, newest.Index, err)
		}
		d.Log.Applied, d.Snapshot = newest.Index, newest
		d.Log.Base = raft.ConfigurationAt{Index: newest.Index, Configuration: base}
	}
	if err := findConfigurations(log, dir, id, &d.Log); err != nil {
		return d, err
	}
	d.Configuration = d.Log.Base
	if n := len(d.Log.Configurations); n > 0 {
		d.Configuration = d.Log.Configurations[n-1]
	}
	return d, nil
}

// Identity names the cluster and the member that a data directory belongs to. It is written when the directory is
// created, and changes only with ForceNewCluster. See also Host.Bind.
type Identity struct {
	ClusterID uint64
	Member    raft.NodeID
	// Incarnation is a random number, drawn when the directory is created. It distinguishes a directory that was wiped
	// from the old one with the same member ID.
	Incarnation uint64
}

// ReadIdentity returns the identity of the data directory dir. The error wraps fs.ErrNotExist if dir has none yet.
func ReadIdentity(fsys vfs.FS, dir string) (Identity, error) {
	m, err := datadir.ReadManifest(fsys, dir)
	return Identity(m.Identity), err
}

// ReadFormer returns the clusters that the data directory dir belonged to before its current one, oldest first.
func ReadFormer(fsys vfs.FS, dir string) ([]uint64, error) {
	m, err := datadir.ReadManifest(fsys, dir)
	return m.Former, err
}

// Founders returns the cluster's initial configuration: the given one or, if that is empty, the one that the data
// directory has stored, which may be empty too. The directory stores the first one that is given.
func (h *Host) Founders(given raft.Configuration) (raft.Configuration, error) {
	return datadir.Founders(h.config.FS, h.config.Dir, given)
}
